/**
 * Picks the HTTP requests to some services' sites (domains) from the output of the swarm's proxies, which has the
 * requests of all teams.
 */
import { REQUESTS_CONTAINER } from "../../contract/sites/site-option.ts";
import { loggerOf } from "../../model/sites.ts";
import { make } from "../../proto/codec.ts";
import { LogStream, type LogMessage } from "../../proto/generated.ts";

/** The part of Caddy's JSON that is shown. */
interface Entry {
  readonly logger?: string;
  readonly request?: Readonly<Record<string, string | undefined>>;
  readonly user_id?: string;
  readonly status?: number;
  readonly size?: number;
  /** In seconds. */
  readonly duration?: number;
}

function entryIn({ data }: LogMessage): Entry {
  try {
    return (JSON.parse(Buffer.from(data).toString()) as Entry | null) ?? {};
  } catch {
    // An image may print other lines too.
    return {};
  }
}

/** Percent-encodes all but printable ASCII, because a visitor chooses these values and a terminal shows them. */
const printable = (text: string): string =>
  text.replaceAll(/[^!-~]+/g, (run) =>
    Buffer.from(run).toString("hex").toUpperCase().replaceAll(/../g, "%$&"),
  );

function textOf({ request = {}, user_id: user, status, size, duration = 0 }: Entry): string {
  const { client_ip: client = "-", method = "", host = "", uri = "" } = request;
  const words = [client, user || "-", method, host + uri].map(printable).join(" ");
  return `${words} ${status} ${size}B ${Math.round(duration * 1_000)}ms`;
}

/** `lines` with those of the proxy replaced by the requests to `serviceIds`. No other line of the proxy is left. */
export function withOwnRequests(
  lines: readonly LogMessage[],
  proxyId: string,
  serviceIds: readonly string[],
): readonly LogMessage[] {
  return lines.flatMap((line) => {
    if (line.context?.serviceId !== proxyId) return line;
    const entry = line.stream === LogStream.STDOUT ? entryIn(line) : {};
    const serviceId = serviceIds.find((id) => entry.logger === loggerOf(id));
    if (serviceId === undefined) return [];
    const context = make("LogContext", {
      ...line.context,
      serviceId,
      container: REQUESTS_CONTAINER,
    });
    return { ...line, context, attrs: {}, data: Buffer.from(textOf(entry)) };
  });
}
