import { splitKey } from "../contract/routes/route.ts";
import { requestSpan } from "../model/service-trace.ts";
import type { ApiRequest } from "./api-request.ts";
import { toHttpError } from "./request-error.ts";

/** Wraps the handler of the route `key` so that each request is traced, if this node sends traces. */
export function traced<R extends { readonly status: number }>(
  key: string,
  handle: (request: ApiRequest) => Promise<R>,
): typeof handle {
  return async (request) => {
    const { tracer, clock } = request.modules;
    const { traceparent } = request.headers;
    const asked = tracer?.begin(typeof traceparent === "string" ? traceparent : undefined);
    if (!tracer || !asked) return handle(request);
    request.continueTrace(asked.traceparent);
    const startMs = clock.now();
    const end = (status: number): void =>
      tracer.add(requestSpan(asked, { ...splitKey(key), status }, { startMs, endMs: clock.now() }));
    try {
      const reply = await handle(request);
      end(reply.status);
      return reply;
    } catch (error) {
      end(toHttpError(error).status);
      throw error;
    }
  };
}
