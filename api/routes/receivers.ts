import { assert } from "../../lib/assert.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import type { Receiver as ReceiverJson } from "../../contract/api/notify-types.ts";
import { noSuchObject } from "../../lib/errors.ts";
import { FAILING_AFTER } from "../../model/delivery.ts";
import { ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { Receiver } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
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
    Format: some(spec?.format ?? ""),
    Team: some(ownerOf(spec)),
    Delivery: delivery
      ? {
          Error: some(delivery.error),
          Since: timeText(delivery.sinceMs),
          Failing: delivery.failures >= FAILING_AFTER,
          Lost: delivery.lost || undefined,
        }
      : undefined,
  };
}

export async function visibleReceivers(request: ApiRequest): Promise<readonly ReceiverJson[]> {
  const { consistency, call, person } = request;
  const { receivers } = await request.control().listReceivers({ consistency }, call);
  return receivers.map(receiverJson).filter(({ Team }) => !person.team || Team === person.team);
}

/**
 * Resolves `ref`. For a team's member, it finds only the team's own receivers (the webhooks that get notifications).
 */
async function ownRef(request: ApiRequest, ref: string): Promise<string> {
  if (!request.person.team) return ref;
  const own = (await visibleReceivers(request)).find(({ ID, Name }) => ID === ref || Name === ref);
  if (!own) throw noSuchObject("receiver", ref);
  return own.ID;
}

export const receiverRoutes = {
  "GET /skep/v1/receivers": async (request) => json(await visibleReceivers(request)),

  "POST /skep/v1/receivers": async (request, { body }) => {
    const { team } = request.person;
    const labels: Record<string, string> = team ? { [TEAM_LABEL]: team } : {};
    const spec = make("ReceiverSpec", {
      annotations: make("Annotations", { name: body.Name, labels }),
      heartbeat: body.Heartbeat,
      format: body.Format,
      caCert: body.CACert,
      teamUrl: team ? body.URL : "",
    });
    const url = team ? "" : body.URL;
    const { receiver } = await request.control().createReceiver({ spec, url }, request.call);
    assert(receiver, "a response to createReceiver has a receiver");
    return json(receiverJson(receiver));
  },

  "DELETE /skep/v1/receivers/:id": async (request, { id }) => {
    await request.control().removeReceiver({ ref: await ownRef(request, id) }, request.call);
    return empty();
  },

  "POST /skep/v1/receivers/:id/test": async (request, { id }) => {
    const ref = await ownRef(request, id);
    const { error, host, remedy } = await request.control().testReceiver({ ref }, request.call);
    if (error === "") return empty();
    throw new RequestError(
      502,
      `receiver ${id} at ${host} did not accept the test: ${error}. ${remedy || "Check its URL, and that the managers can reach it"}; ` +
        "to change a receiver, use swarm notify rm and swarm notify add",
    );
  },

  "POST /skep/v1/teams/:name/notify": async (request, { name: team, body }) => {
    const change = make("TeamSpec", { notifyAddresses: [body.Address] });
    await request.control().setNotifyAddress({ team, change, remove: body.Remove }, request.call);
    return empty();
  },
} satisfies Handlers;
