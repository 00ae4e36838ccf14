// Validates the OpenAPI description on standard input, and prints its errors and warnings.
import { readFileSync } from "node:fs";
import { compileErrors, validate } from "@readme/openapi-parser";

const result = await validate(JSON.parse(readFileSync(0, "utf8")), { resolve: { external: false } });
if (!result.valid || result.warnings.length > 0) {
  console.log(compileErrors(result));
  process.exit(1);
}
