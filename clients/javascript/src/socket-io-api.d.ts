// The types for `import`. They are written as CommonJS, because require() could not use those of an ES module.
export * from "./socket-io-api.cjs";
