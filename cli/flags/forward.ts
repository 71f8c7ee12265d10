import { PORT_MAX } from "../../lib/host-port.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";

export interface Forward {
  readonly host: string;
  /** 0 means any free port. */
  readonly local: number;
  readonly remote: number;
}

function portOf(text: string, min: number, whole: string): number {
  const port = Number(text);
  if (/^\d+$/.test(text) && port >= min && port <= PORT_MAX) return port;
  throw invalid(
    `invalid ports "${whole}": use LOCAL:REMOTE, each between 1 and ${PORT_MAX}, or REMOTE alone`,
  );
}

/**
 * Parses `[ADDRESS:]LOCAL:REMOTE`, `:REMOTE` for any free local port, or `REMOTE` for the same port on both sides.
 * `/tcp` may follow. Throws `invalid`, and `unimplemented` for other protocols.
 */
export function parseForward(text: string, host: string): Forward {
  const [ports = "", protocol = "tcp"] = text.split(/\/(.*)/s);
  if (protocol !== "tcp")
    throw new SwarmError("unimplemented", `cannot forward "${text}": only TCP ports are supported`);
  const match = /^(?:(?:(\[[^\]]+\]|[^:]+):)?(\d*):)?(\d+)$/.exec(ports);
  const [, address, local, remote = ""] = match ?? [];
  const target = portOf(remote, 1, text);
  return {
    host: address?.replace(/^\[|\]$/g, "") ?? host,
    local: local === undefined ? target : portOf(local === "" ? "0" : local, 0, text),
    remote: target,
  };
}
