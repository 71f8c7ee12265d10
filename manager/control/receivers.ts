import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { callWebhook } from "../../contract/webhook.ts";
import { deliveryAfter } from "../../model/delivery.ts";
import { bodyOf, formatAt, senderOf, testNotification } from "../../model/notification.ts";
import { ownerOf } from "../../model/owner.ts";
import { isAllowed, targetOf } from "../../model/receiver.ts";
import { make } from "../../proto/codec.ts";
import type { ControlApi, SetNotifyAddressRequest } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { redactReceiver } from "./redact.ts";
import { teamIdOf } from "./teams.ts";
import { checkFileName } from "./validate/names.ts";

/** Maximum number of receivers of each team, and of the admins. */
const RECEIVERS_MAX = 10;
const ADDRESSES_MAX = 20;
const CA_CHARS_MAX = 16_384;
const URL_CHARS_MAX = 2_048;

/** Parses a receiver's URL. No error quotes the URL, because it is a secret. */
function checkUrl(text: string): URL {
  if (text.length > URL_CHARS_MAX)
    throw invalid(`the URL is longer than ${URL_CHARS_MAX} characters`);
  const url = URL.canParse(text) && !/\s/.test(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol))
    throw invalid("invalid URL: use https://HOST/PATH or http://HOST/PATH, without spaces");
  return url;
}

function checkCa(pem: string, { protocol }: URL): void {
  if (protocol !== "https:") throw invalid("--ca-file needs an https URL");
  const isPublicPem = pem.includes("BEGIN CERTIFICATE") && !pem.includes("PRIVATE KEY");
  if (!isPublicPem || pem.length > CA_CHARS_MAX)
    throw invalid("--ca-file needs certificates in PEM format, up to 16 KiB and without a key");
}

function setAddress(tx: Transaction, request: SetNotifyAddressRequest): void {
  const { team: name, change, remove } = request;
  const text = change?.notifyAddresses[0] ?? "";
  const { href, origin, pathname } = checkUrl(text.includes("://") ? text : `https://${text}`);
  const address = href.endsWith("/") ? href : `${href}/`;
  if (href !== origin + pathname || href.includes("*") || !isAllowed(href, [address]))
    throw invalid("invalid address: use HOST or https://HOST/PATH, without *, a user or a query");
  const team = tx.view.team.resolve(teamIdOf(tx.view, name));
  const before = team.spec?.notifyAddresses ?? [];
  if (remove && !before.includes(address))
    throw new SwarmError("not-found", `team ${name} lacks this address: see swarm team ls -o wide`);
  const notifyAddresses = before.filter((one) => one !== address).concat(remove ? [] : address);
  if (notifyAddresses.length > ADDRESSES_MAX)
    throw invalid(`a team has ${ADDRESSES_MAX} addresses at most: use swarm notify disallow`);
  tx.update("team", { ...team, spec: make("TeamSpec", { ...team.spec, notifyAddresses }) });
  for (const one of tx.view.receiver.all())
    if (ownerOf(one.spec) === name && !isAllowed(targetOf(one).url, notifyAddresses))
      tx.remove("receiver", one);
}

const createReceiver: Rpc<"createReceiver"> = async (
  { store, random },
  { spec, url: text },
  call,
) => {
  if (!spec) throw invalid("a receiver needs a spec");
  const team = ownerOf(spec);
  const parsed = checkUrl(team === "" ? text : spec.teamUrl);
  const { href: url, host } = parsed;
  if (spec.annotations?.name) checkFileName(spec.annotations);
  if (spec.heartbeat && spec.format !== "") throw invalid("a heartbeat has no body: omit --format");
  if (spec.caCert !== "") checkCa(spec.caCert, parsed);
  const format = spec.heartbeat || spec.format === "json" ? "" : spec.format || formatAt(parsed);
  const receiver = make("Receiver", {
    id: newId(random),
    spec: { ...spec, format, teamUrl: team === "" ? "" : url },
    url: team === "" ? url : "",
    host,
  });
  await store.update((tx) => {
    const allowed = tx.view.team.get(teamIdOf(tx.view, team))?.spec?.notifyAddresses;
    if (allowed && !isAllowed(url, allowed)) {
      const why = `this URL is not at an address of team ${team} (${allowed.join(", ") || "it has none"})`;
      throw new SwarmError(
        "denied",
        `${why}: ask an admin for swarm notify allow ${team} ADDRESS`,
        { details: { reason: "not-granted" } },
      );
    }
    const all = [...tx.view.receiver.all()].filter((other) => ownerOf(other.spec) === team);
    const same = all.find((other) => targetOf(other).url === url);
    if (same) {
      const name = same.spec?.annotations?.name || same.id;
      throw new SwarmError("exists", `receiver ${name} already has this URL: see swarm notify ls`);
    }
    if (all.length >= RECEIVERS_MAX)
      throw failedPrecondition(
        `there are ${all.length} receivers already, which is the maximum: remove one with swarm notify rm`,
      );
    tx.create("receiver", receiver);
  }, call);
  return { receiver: redactReceiver(store.view.receiver.get(receiver.id) ?? receiver) };
};

const testReceiver: Rpc<"testReceiver"> = async ({ store, clock, raft }, { ref }, call) => {
  const { view } = store;
  const tested = view.receiver.resolve(ref);
  const [cluster] = view.cluster.all();
  const status = raft.status();
  const nodeId = status.members.find((member) => member.id === status.id)?.nodeId ?? "";
  const message = testNotification(senderOf(cluster, view.node.get(nodeId), nodeId));
  const body = tested.spec?.heartbeat ? undefined : bodyOf(message, tested.spec?.format);
  const { error, remedy = "" } = await callWebhook(targetOf(tested), body, clock, call.signal);
  await store.update((tx) => {
    const receiver = tx.view.receiver.get(tested.id);
    if (!receiver) return;
    const after = deliveryAfter(receiver.delivery, error, clock.now());
    const delivery = error === "" && after.lost > 0 ? { ...after, lost: 0 } : after;
    if (delivery !== receiver.delivery) tx.update("receiver", { ...receiver, delivery });
  }, call);
  return { error, host: tested.host, remedy };
};

/** The calls on receivers of notifications. None of them returns a URL. */
export function receiverApi(modules: ControlModules) {
  return {
    ...bindCalls(modules, { createReceiver, testReceiver }),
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
    setNotifyAddress: async (request, call) => {
      await modules.store.update((tx) => setAddress(tx, request), call);
      return {};
    },
  } satisfies Partial<ControlApi>;
}
