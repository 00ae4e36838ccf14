// An issuer for test_tokens.py. It prints its keys, and then signs a token for each line of its input.
import {createInterface} from "node:readline";
import {CompactSign, exportJWK, exportSPKI, generateKeyPair} from "jose";

const bytesOf = text => new TextEncoder().encode(text);
const secret = "a shared secret of more than 32 bytes";
const signers = {HS256: {alg: "HS256", key: bytesOf(secret)}};
const published = {HS256: {text: secret, jwk: {...await exportJWK(bytesOf(secret)), kid: "HS256"}}};

for (const kid of ["RS256", "RS384", "RS512", "PS256", "ES256", "ES384", "EdDSA", "next"]) {
  const alg = kid === "next" ? "ES256" : kid;
  const {publicKey, privateKey} = await generateKeyPair(alg);
  signers[kid] = {alg, key: privateKey};
  published[kid] = {text: await exportSPKI(publicKey), jwk: {...await exportJWK(publicKey), kid}};
}
signers.publicAsSecret = {alg: "HS256", key: bytesOf(published.RS256.text)};
console.log(JSON.stringify(published));

for await (const line of createInterface({input: process.stdin})) {
  const {kid, header, claims} = JSON.parse(line), {alg, key} = signers[kid];
  console.log(await new CompactSign(bytesOf(JSON.stringify(claims))).setProtectedHeader({alg, kid, ...header}).sign(key));
}
