// Makes the hashes that POST /users/{name} takes (src/io/secret.h). The secret itself is not part of that request.

import {toBase64} from "./words.js";

const ITERATIONS = 210000, SALT_BYTES = 12;

/** Browsers offer their hash functions only to pages from https:// or localhost. */
export const canHashPasswords = Boolean(crypto.subtle);

const hex = words => Array.from(words, word => (word >>> 0).toString(16).padStart(8, "0")).join("");

/** SHA-256 (FIPS 180-4) of up to 55 ASCII characters, which fit one block. It also works without HTTPS. */
function sha256(text) {
  const primes = [];
  for (let n = 2; primes.length < 64; n++) if (primes.every(prime => n % prime !== 0)) primes.push(n);
  const fraction = root => root % 1 * 2 ** 32 | 0, rotate = (word, bits) => word >>> bits | word << 32 - bits;
  const w = new Int32Array(64), initial = primes.slice(0, 8).map(prime => fraction(Math.sqrt(prime)));
  [...`${text}\x80`].forEach((character, i) => { w[i >> 2] |= character.charCodeAt(0) << 24 - i % 4 * 8; });
  w[15] = 8 * text.length;
  for (let t = 16; t < 64; t++) {
    const x = w[t - 15], y = w[t - 2];
    w[t] = w[t - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ x >>> 3) + w[t - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ y >>> 10);
  }
  const final = primes.reduce(([a, b, c, d, e, f, g, h], prime, t) => {
    const t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (e & f ^ ~e & g) + fraction(Math.cbrt(prime)) + w[t];
    const t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (a & b ^ a & c ^ b & c);
    return [t1 + t2 | 0, a, b, c, d + t1 | 0, e, f, g];
  }, initial);
  return hex(final.map((word, i) => word + initial[i]));
}

/** Returns a secret of 128 random bits, and its hash. */
export function generateSecret() {
  const secret = hex(crypto.getRandomValues(new Uint32Array(4)));
  return {secret, hash: `sha256:${sha256(secret)}`};
}

/** Returns the password as `secret`, and its hash. */
export async function hashPassword(secret) {
  const salt = crypto.getRandomValues(new Uint8Array(SALT_BYTES));
  const key = await crypto.subtle.importKey("raw", new TextEncoder().encode(secret), "PBKDF2", false, ["deriveBits"]);
  const bits = await crypto.subtle.deriveBits({name: "PBKDF2", hash: "SHA-512", salt, iterations: ITERATIONS}, key, 512);
  return {secret, hash: `$7$${ITERATIONS}$${toBase64(salt)}$${toBase64(new Uint8Array(bits))}`};
}
