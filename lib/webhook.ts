/** Requests to URLs that are secrets. */
import type { ClientRequest, RequestOptions } from "node:http";
import type { Clock } from "./clock.ts";
import { deadline } from "./deadline.ts";

/** Time until the status of the reply must have arrived. */
const ANSWER_LIMIT_MS = 8_000;

/** ntfy shows a JSON body as it is, unless a template selects a field. Other receivers ignore these headers. */
const NTFY_HEADERS = { "X-Template": "yes", "X-Message": "{{.text}}" };

function refusal(status: number): string {
  if (status >= 200 && status < 300) return "";
  const isRedirect = status >= 300 && status < 400;
  return `status ${status}${isRedirect ? ", and redirects are not followed" : ""}`;
}

/**
 * Posts the JSON `body` to an http or https URL; without a body, sends a GET. Returns why that failed, or an empty
 * text. The reason is a status or an error code, because messages and replies may quote the URL.
 * @throws the signal's reason
 */
export async function callWebhook(
  url: string,
  body: string | undefined,
  clock: Pick<Clock, "after">,
  signal: AbortSignal,
): Promise<string> {
  const { request } = url.startsWith("https:")
    ? await import("node:https")
    : await import("node:http");
  using limit = deadline(clock, ANSWER_LIMIT_MS, signal);
  const posting = {
    method: "POST",
    headers: { "Content-Type": "application/json", ...NTFY_HEADERS },
  };
  const options: RequestOptions = {
    ...(body !== undefined && posting),
    agent: false,
    signal: limit.signal,
  };
  let sent: ClientRequest | undefined;
  try {
    const status = await new Promise<number>((resolve, reject) => {
      sent = request(url, options, ({ statusCode = 0 }) => resolve(statusCode));
      // The connection closes without an error after a reply that switches protocols.
      sent.on("error", reject).on("close", reject).end(body);
    });
    return refusal(status);
  } catch (error) {
    signal.throwIfAborted();
    if (limit.signal.aborted) return `no reply within ${ANSWER_LIMIT_MS / 1_000} s`;
    const { code } = (error ?? {}) as { readonly code?: unknown };
    return typeof code === "string" ? `no reply (${code})` : "no reply";
  } finally {
    sent?.destroy();
  }
}
