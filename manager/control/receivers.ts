import { SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { callWebhook } from "../../lib/webhook.ts";
import { deliveryAfter } from "../../model/delivery.ts";
import { testNotification } from "../../model/notification.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type {
  ControlApi,
  CreateReceiverRequest,
  CreateReceiverResponse,
  TestReceiverRequest,
  TestReceiverResponse,
} from "../../proto/generated.ts";
import { readView, type ControlModules } from "./context.ts";
import { redactReceiver } from "./redact.ts";
import { invalid } from "./validate/check.ts";
import { checkFileName } from "./validate/names.ts";

const RECEIVERS_MAX = 10;
const URL_CHARS_MAX = 2_048;

/** No error quotes the text, because it is a secret. */
function checkUrl(text: string): URL {
  if (text.length > URL_CHARS_MAX)
    throw invalid(`the URL is longer than ${URL_CHARS_MAX} characters`);
  const url = URL.canParse(text) && !/\s/.test(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol))
    throw invalid("invalid URL: use https://HOST/PATH or http://HOST/PATH, without spaces");
  return url;
}

async function createReceiver(
  { store, random }: ControlModules,
  { spec, url: text }: CreateReceiverRequest,
  call: Call,
): Promise<CreateReceiverResponse> {
  if (!spec) throw invalid("a receiver needs a spec");
  const { href: url, host } = checkUrl(text);
  if (spec.annotations?.name) checkFileName(spec.annotations);
  const receiver = make("Receiver", { id: newId(random), spec, url, host });
  await store.update((tx) => {
    const all = [...tx.view.receiver.all()];
    const same = all.find((other) => other.url === url);
    if (same) {
      const name = same.spec?.annotations?.name || same.id;
      throw new SwarmError("exists", `receiver ${name} already has this URL: see swarm notify ls`);
    }
    if (all.length >= RECEIVERS_MAX)
      throw new SwarmError(
        "failed-precondition",
        `there are ${all.length} receivers already, which is the maximum: remove one with swarm notify rm`,
      );
    tx.create("receiver", receiver);
  }, call);
  return { receiver: redactReceiver(store.view.receiver.get(receiver.id) ?? receiver) };
}

async function testReceiver(
  { store, clock, raft }: ControlModules,
  { ref }: TestReceiverRequest,
  call: Call,
): Promise<TestReceiverResponse> {
  const { view } = store;
  const { id, url, host, spec } = view.receiver.resolve(ref);
  const [cluster] = view.cluster.all();
  const status = raft.status();
  const nodeId = status.members.find((member) => member.id === status.id)?.nodeId ?? "";
  const Manager = view.node.get(nodeId)?.description?.hostname || nodeId;
  const message = testNotification({ ClusterID: cluster?.id ?? "", Manager });
  const body = spec?.heartbeat ? undefined : JSON.stringify(message);
  const error = await callWebhook(url, body, clock, call.signal);
  await store.update((tx) => {
    const receiver = tx.view.receiver.get(id);
    if (!receiver) return;
    const delivery = deliveryAfter(receiver.delivery, error, clock.now());
    if (delivery !== receiver.delivery) tx.update("receiver", { ...receiver, delivery });
  }, call);
  return { error, host };
}

/** The calls on receivers of notifications. None of them returns a URL. */
export function receiverApi(modules: ControlModules) {
  return {
    createReceiver: (request, call) => createReceiver(modules, request, call),
    listReceivers: async ({ consistency }, call) => {
      const view = await readView(modules, consistency, call);
      return { receivers: [...view.receiver.all()].map(redactReceiver) };
    },
    removeReceiver: async ({ ref }, call) => {
      await modules.store.update(
        (tx) => tx.remove("receiver", tx.view.receiver.resolve(ref)),
        call,
      );
      return {};
    },
    testReceiver: (request, call) => testReceiver(modules, request, call),
  } satisfies Partial<ControlApi>;
}
