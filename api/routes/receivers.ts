import { assert } from "../../lib/assert.ts";
import { FAILING_AFTER } from "../../model/delivery.ts";
import { make } from "../../proto/codec.ts";
import type { Receiver } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { RequestError } from "../request-error.ts";
import { empty, json, param, type Reply, type Route } from "../route.ts";
import { metaJson, some, timeText, type Json } from "../translate/common.ts";

function receiverJson({ id, meta, spec, host, delivery }: Receiver): Json {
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

async function listAll(request: ApiRequest): Promise<Reply> {
  const { consistency, call } = request;
  const { receivers } = await request.control().listReceivers({ consistency }, call);
  return json(receivers.map(receiverJson));
}

async function create(request: ApiRequest): Promise<Reply> {
  const { body, call } = request;
  const spec = make("ReceiverSpec", {
    annotations: make("Annotations", { name: body.text("Name") }),
    heartbeat: body.flag("Heartbeat") ?? false,
  });
  const { receiver } = await request
    .control()
    .createReceiver({ spec, url: body.text("URL") }, call);
  assert(receiver, "a response to createReceiver has a receiver");
  return json(receiverJson(receiver), 201);
}

async function remove(request: ApiRequest): Promise<Reply> {
  await request.control().removeReceiver({ ref: param(request, "id") }, request.call);
  return empty(204);
}

async function test(request: ApiRequest): Promise<Reply> {
  const ref = param(request, "id");
  const { error, host } = await request.control().testReceiver({ ref }, request.call);
  if (error === "") return empty(204);
  throw new RequestError(
    502,
    `receiver ${ref} at ${host} did not accept the test: ${error}. Check that the managers can reach it; ` +
      "to correct its URL, use swarm notify rm and swarm notify add",
  );
}

/** Receivers of notifications. */
export const receiverRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/receivers", handle: listAll },
  { method: "POST", path: "/skep/v1/receivers", handle: create },
  { method: "DELETE", path: "/skep/v1/receivers/:id", handle: remove },
  { method: "POST", path: "/skep/v1/receivers/:id/test", handle: test },
];
