import { SteerUpdateRequestAction } from "../../proto/generated.ts";
import { json, type Handlers, type Handler } from "../route.ts";

/** Continues, pauses or aborts the update of a service. */
function steer(action: SteerUpdateRequestAction): Handler<"POST /skep/v1/services/:id/pause"> {
  return async (request, { id: ref }) => {
    const seen = request.query.getAll("seen");
    await request.control().steerUpdate({ ref, action, seen }, request.call);
    return json({});
  };
}

const { CONTINUE, PAUSE, ABORT } = SteerUpdateRequestAction;

/** Steer updates that are under way. */
export const steeringRoutes = {
  "POST /skep/v1/services/:id/continue": steer(CONTINUE),
  "POST /skep/v1/services/:id/pause": steer(PAUSE),
  "POST /skep/v1/services/:id/abort": steer(ABORT),
} satisfies Handlers;
