import type { Socket } from "node:net";
import { onAbort } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { afterAwake } from "../../../lib/stalls.ts";
import type { ProbePlan, ProbeResult } from "./probe-state.ts";

const HOST = "127.0.0.1";
/** Bytes of a response that are read. Closing earlier would fill the server's log with errors. */
const RESPONSE_BYTES_MAX = 16 << 10;
/** The final status, after any informational responses. */
const STATUS = /^(?:HTTP\/1\.1 1[^\r]*\r\n(?:[^\r]+\r\n)*\r\n)*HTTP\/1\.[01] ([2-5]\d\d)\s/;

const failed = (reason: string): ProbeResult => ({ kind: "failed", reason });

export const REFUSED: ProbeResult = failed(
  `connection refused (nothing listens on the port, or not on ${HOST})`,
);

/** Only the status is used: the rest of a response may be confidential. */
function resultOf(response: string): ProbeResult | undefined {
  const status = STATUS.exec(response)?.[1];
  if (status === undefined) return undefined;
  return Number(status) < 400 ? { kind: "passed" } : failed(`HTTP status ${status}`);
}

function requestOf({ port, path, headers }: ProbePlan): string {
  const given = new Set(headers.map(({ name }) => name.toLowerCase()));
  const defaults = [
    { name: "Host", value: `localhost:${port}` },
    { name: "User-Agent", value: "skep-probe" },
    { name: "Accept", value: "*/*" },
  ].filter(({ name }) => !given.has(name.toLowerCase()));
  const lines = [...defaults, ...headers].map(({ name, value }) => `${name}: ${value}\r\n`);
  return `GET ${path} HTTP/1.1\r\n${lines.join("")}Connection: close\r\n\r\n`;
}

/** Probes once through an unconnected socket, on the loopback address of its network namespace, and closes it. */
export function exchange(
  socket: Socket,
  plan: ProbePlan,
  clock: Clock,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { port, path, timeoutMs } = plan;
  return new Promise((resolve) => {
    let response = "";
    let otherwise: ProbeResult | undefined;
    const end = (result: ProbeResult): void => {
      otherwise ??= result;
      socket.destroy();
    };
    const expire = (): void => end(failed(`no answer within ${timeoutMs / 1_000}s`));
    const cancel = afterAwake(clock, timeoutMs, expire);
    socket.on("error", (error) => {
      if (isErrnoException(error, "ECONNREFUSED")) end(REFUSED);
      else if (isErrnoException(error, "ECONNRESET", "EPIPE", "ETIMEDOUT"))
        end(failed("connection lost"));
      else end({ kind: "unknown", reason: error.message });
    });
    socket.connect(port, HOST, () => {
      if (path === undefined) return end({ kind: "passed" });
      socket.on("data", (data: Buffer) => {
        response += data.toString("latin1", 0, RESPONSE_BYTES_MAX - response.length);
        if (response.length >= RESPONSE_BYTES_MAX) socket.destroy();
      });
      socket.once("end", () => socket.destroy());
      socket.write(requestOf(plan));
    });
    const release = onAbort(signal, () => end({ kind: "unknown", reason: "cancelled" }));
    socket.once("close", () => {
      cancel();
      release();
      resolve(resultOf(response) ?? otherwise ?? failed("no HTTP response"));
    });
  });
}
