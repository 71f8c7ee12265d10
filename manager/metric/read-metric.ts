import { SwarmError, unavailable } from "../../lib/errors.ts";
import { fetchFailure, replyText } from "../../lib/reply.ts";

const REPLY_BYTES_MAX = 64 << 10;

/**
 * Reads the text at an http or https URL. Redirects are not followed: the service's owner was authorised for this URL
 * only.
 * @throws SwarmError `unavailable`, or the signal's reason
 */
export async function readMetric(url: string, signal: AbortSignal): Promise<string> {
  try {
    const response = await fetch(url, { redirect: "manual", signal });
    if (response.status !== 200) {
      await response.body?.cancel();
      throw unavailable(`the reply has status ${response.status} instead of 200`);
    }
    return await replyText(response, REPLY_BYTES_MAX);
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof SwarmError) throw error;
    throw unavailable(`no reply: ${fetchFailure(error)}`, { cause: error });
  }
}
