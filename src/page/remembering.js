// A bounded cache for functions of a text. The thousands of values of a large house repeat the same few keys, topics,
// templates and names.

const REMEMBERED_MAX = 5000;
const REMEMBERED_CHARACTERS_MAX = 500;

/**
 * @template T
 * @param {(text: string) => T} compute
 * @returns {(text: string) => T}
 */
export function remembering(compute) {
  const known = new Map();
  return text => {
    if (text.length > REMEMBERED_CHARACTERS_MAX) return compute(text);
    let result = known.get(text);
    if (result !== undefined) return result;
    if (known.size === REMEMBERED_MAX) known.clear();
    result = compute(text);
    known.set(text, result);
    return result;
  };
}
