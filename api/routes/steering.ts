import { SteerUpdateRequestAction } from "../../proto/generated.ts";
import { json, param, type Route } from "../route.ts";

/** Continues, pauses or aborts the update of a service. */
function steer(action: SteerUpdateRequestAction): Route["handle"] {
  return async (request) => {
    await request.control().steerUpdate({ ref: param(request, "id"), action }, request.call);
    return json({});
  };
}

const { CONTINUE, PAUSE, ABORT } = SteerUpdateRequestAction;

/** Steer updates that are under way. */
export const steeringRoutes: readonly Route[] = [
  { method: "POST", path: "/skep/v1/services/:id/continue", handle: steer(CONTINUE) },
  { method: "POST", path: "/skep/v1/services/:id/pause", handle: steer(PAUSE) },
  { method: "POST", path: "/skep/v1/services/:id/abort", handle: steer(ABORT) },
];
