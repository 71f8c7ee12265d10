import { assert } from "../../lib/assert.ts";
import type { Receiver as ReceiverJson } from "../../lib/docker-api/notify-types.ts";
import { FAILING_AFTER } from "../../model/delivery.ts";
import { make } from "../../proto/codec.ts";
import type { Receiver } from "../../proto/generated.ts";
import { RequestError } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import { metaJson, some, timeText } from "../translate/common.ts";

function receiverJson({ id, meta, spec, host, delivery }: Receiver): ReceiverJson {
  return {
    ID: id,
    ...metaJson(meta),
    Name: some(spec?.annotations?.name ?? ""),
    Host: host,
    Heartbeat: spec?.heartbeat ?? false,
    Delivery: delivery
      ? {
          Error: some(delivery.error),
          Since: timeText(delivery.sinceMs),
          Failing: delivery.failures >= FAILING_AFTER,
        }
      : undefined,
  };
}

/** Receivers of notifications. */
export const receiverRoutes = {
  "GET /skep/v1/receivers": async (request) => {
    const { consistency, call } = request;
    const { receivers } = await request.control().listReceivers({ consistency }, call);
    return json(receivers.map(receiverJson));
  },

  "POST /skep/v1/receivers": async (request, { body }) => {
    const { call } = request;
    const spec = make("ReceiverSpec", {
      annotations: make("Annotations", { name: body.Name }),
      heartbeat: body.Heartbeat,
    });
    const { receiver } = await request.control().createReceiver({ spec, url: body.URL }, call);
    assert(receiver, "a response to createReceiver has a receiver");
    return json(receiverJson(receiver));
  },

  "DELETE /skep/v1/receivers/:id": async (request, { id: ref }) => {
    await request.control().removeReceiver({ ref }, request.call);
    return empty();
  },

  "POST /skep/v1/receivers/:id/test": async (request, { id: ref }) => {
    const { error, host } = await request.control().testReceiver({ ref }, request.call);
    if (error === "") return empty();
    throw new RequestError(
      502,
      `receiver ${ref} at ${host} did not accept the test: ${error}. Check that the managers can reach it; ` +
        "to correct its URL, use swarm notify rm and swarm notify add",
    );
  },
} satisfies Handlers;
