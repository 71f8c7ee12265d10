/** The value of `skep.ready` and `skep.live`. */
import { PORT_MAX } from "../host-port.ts";
import { refuse, type ValueType } from "./values.ts";

const TARGET_CHARS_MAX = 512;
/** The path has only visible ASCII characters, so it cannot end the request line. */
const TARGET = /^(?:tcp:(\d+)|http:(\d+)(\/[!-~]*)?)$/;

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
