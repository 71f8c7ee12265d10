/** The values of `skep.ready` and `skep.live`, and of their headers. */
import { PORT_MAX } from "../../lib/host-port.ts";
import { refuse, type ValueType } from "./values.ts";

const TARGET_CHARS_MAX = 512;
/** The path has only visible ASCII characters, so it cannot end the request line. */
const TARGET = /^(?:tcp:(\d+)|http:(\d+)(\/[!-~]*)?)$/;

const HEADERS_MAX = 16;
const HEADER_CHARS_MAX = 1_024;
/** A token (RFC 9110 §5.6.2), and printable ASCII without the comma, which separates the entries of a label. */
const HEADER = /^ *([\w!#$%&'*+.^`|~-]+): *([!-+\--~][ -+\--~]*)$/;
/** These would give the request a body, or keep its connection open. */
const FRAMING = /^(?:connection|content-length|expect|keep-alive|transfer-encoding|upgrade)$/i;

export interface ProbeTarget {
  readonly port: number;
  /** Undefined for a TCP probe. */
  readonly path: string | undefined;
}

/** Parses `http:PORT[/PATH]` or `tcp:PORT`. Throws `invalid`. */
export function parseProbeTarget(text: string): ProbeTarget {
  if (text.length > TARGET_CHARS_MAX) refuse(`a probe has at most ${TARGET_CHARS_MAX} characters`);
  const [, tcp, http, path = "/"] = TARGET.exec(text) ?? [];
  const port = Number(tcp ?? http ?? 0);
  if (port < 1 || port > PORT_MAX)
    refuse(
      `${JSON.stringify(text)} is not a probe: use http:PORT/PATH or tcp:PORT, without a host or spaces`,
    );
  return { port, path: tcp ? undefined : path };
}

export const PROBE_TARGET: ValueType<string> = {
  kind: "string",
  parse(text) {
    parseProbeTarget(text);
    return text;
  },
  format: String,
};

export interface ProbeHeader {
  readonly name: string;
  readonly value: string;
}

/** Parses `Name: value` entries. Throws `invalid`, without quoting a value: it may be a token. */
export function parseProbeHeaders(entries: readonly string[]): readonly ProbeHeader[] {
  if (entries.length > HEADERS_MAX) refuse(`a probe has at most ${HEADERS_MAX} headers`);
  const headers = entries.map((entry, at): ProbeHeader => {
    if (entry.length > HEADER_CHARS_MAX)
      refuse(`header ${at + 1} has more than ${HEADER_CHARS_MAX} characters`);
    const [, name, value] = HEADER.exec(entry) ?? [];
    if (name === undefined || value === undefined)
      refuse(
        `header ${at + 1} is not "Name: value" in printable ASCII. A comma begins the next header: repeat the name to give several values`,
      );
    if (FRAMING.test(name)) refuse(`a probe cannot set the header ${name}: remove it`);
    return { name, value };
  });
  if (headers.filter(({ name }) => name.toLowerCase() === "host").length > 1)
    refuse("a probe has only one Host header");
  return headers;
}

export const PROBE_HEADERS: ValueType<readonly string[]> = {
  kind: "list",
  parse(text) {
    if (/[\r\n]/.test(text)) refuse("headers cannot have line breaks: separate them with commas");
    // Spaces are kept, or each plan of the same file would show a change.
    const entries = text.split(",");
    parseProbeHeaders(entries);
    return entries;
  },
  format: (entries) => entries.join(","),
};
