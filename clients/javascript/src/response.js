// Parses one HTTP/1.1 response (RFC 9112), without any I/O. Its input is a string with one character for each byte.

const HEAD_BYTES_MAX = 64 * 1024;
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-5]\d\d)[ \r]/;
const FIELDS = /\n(content-length|content-type|transfer-encoding|connection):[ \t]*([^\r]*)/gi;

export class ResponseParser {
  /** @type {"head" | "body" | "rest" | "chunk size" | "chunk" | "chunk end" | "trailer" | "done"} */
  state = "head";
  status = 0;
  contentType = "";
  /** The connection may carry another request after this response. */
  isReusable = false;
  /** The beginning of a head, or of a line that frames a chunk. */
  #unfinished = "";
  #remaining = 0;

  /** Returns the bytes of the body that this input contains, and throws if it is malformed. @param {string} input */
  feed(input) {
    input = this.#unfinished + input;
    this.#unfinished = "";
    let body = "";
    let at = 0;
    while (at < input.length && this.state !== "done") {
      if (this.#remaining > 0) {
        const piece = input.slice(at, at + this.#remaining);
        body += piece;
        at += piece.length;
        this.#remaining -= piece.length;
        if (this.#remaining === 0) this.state = this.state === "chunk" ? "chunk end" : "done";
        continue;
      }
      const ending = this.state === "head" ? "\r\n\r\n" : "\r\n";
      const end = input.indexOf(ending, at);
      if ((end < 0 ? input.length : end) - at > HEAD_BYTES_MAX) throw new Error("the answer's head is too long");
      if (end < 0) {
        this.#unfinished = input.slice(at);
        return body;
      }
      if (this.state === "head") this.#readHead(input.slice(at, end + 2));
      else this.#readFraming(input.slice(at, end));
      at = end + ending.length;
    }
    if (at < input.length) this.isReusable = false;
    return body;
  }

  /** @param {string} head */
  #readHead(head) {
    const [, minorVersion, status] = STATUS_LINE.exec(head) ?? [];
    if (!status) throw new Error("the answer is not HTTP");
    if (status.startsWith("1")) return;
    /** @type {Record<string, string | undefined>} */
    const fields = {};
    for (let match; (match = FIELDS.exec(head));) {
      const name = match[1].toLowerCase();
      const value = match[2].trim().toLowerCase();
      fields[name] = name in fields ? `${fields[name]}, ${value}` : value;
    }
    const {"content-length": length, "transfer-encoding": encoding} = fields;
    const isLengthValid = length === undefined || (/^\d{1,15}$/.test(length) && encoding === undefined);
    if (!isLengthValid || (encoding ?? "chunked") !== "chunked") throw new Error("the answer's length is ambiguous");

    this.status = Number(status);
    this.contentType = fields["content-type"] ?? "";
    this.isReusable = minorVersion === "1" && !fields.connection?.includes("close");
    if (this.status === 204 || this.status === 304 || Number(length) === 0) {
      this.state = "done";
    } else if (encoding) {
      this.state = "chunk size";
    } else {
      this.state = length ? "body" : "rest";
      this.#remaining = Number(length ?? Infinity);
    }
  }

  /** @param {string} line */
  #readFraming(line) {
    if (this.state === "trailer") {
      if (line === "") this.state = "done";
    } else if (this.state === "chunk end" && line === "") {
      this.state = "chunk size";
    } else if (this.state === "chunk size" && /^[\da-f]{1,12}[ \t]*(;|$)/i.test(line)) {
      this.#remaining = parseInt(line, 16);
      this.state = this.#remaining > 0 ? "chunk" : "trailer";
    } else {
      throw new Error("the answer has a malformed chunk");
    }
  }
}
