import { requestSpan } from "../model/service-trace.ts";
import { toHttpError } from "./request-error.ts";
import type { Route } from "./route.ts";

/** Wraps the route so that each request is traced, if this node sends traces. */
export function traced({ handle, ...route }: Route): Route {
  return {
    ...route,
    handle: async (request) => {
      const { tracer, clock } = request.modules;
      const { traceparent } = request.headers;
      const asked = tracer?.begin(typeof traceparent === "string" ? traceparent : undefined);
      if (!tracer || !asked) return handle(request);
      request.continueTrace(asked.traceparent);
      const startMs = clock.now();
      const end = (status: number): void =>
        tracer.add(requestSpan(asked, { ...route, status }, { startMs, endMs: clock.now() }));
      try {
        const reply = await handle(request);
        end("status" in reply ? reply.status : 200);
        return reply;
      } catch (error) {
        end(toHttpError(error).status);
        throw error;
      }
    },
  };
}
