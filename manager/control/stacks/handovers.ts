/** Begins the hand-overs of the sites and ports that a deployment moves (docs/decisions/0037-stack-records.md). */
import { isDeepStrictEqual } from "node:util";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { claims, entranceText, isOpen, publishesAlike } from "../../../model/handover.ts";
import { labelOf, nameOf, ownerOf } from "../../../model/owner.ts";
import { mountedCertificate, sitesOf } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import {
  PublishMode,
  type Handover,
  type Https,
  type Passage,
  type Service,
} from "../../../proto/generated.ts";
import { isPossible } from "../../store/handover-lookup.ts";
import { limitedTeam } from "../../store/quota.ts";
import { proxyOf } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";

/** A passage for each site and each requested ingress port of `giver`. */
function entrancesOf({ spec }: Service, beganAtMs: number): readonly Passage[] {
  const ports = (spec?.endpoint?.ports ?? []).filter(
    ({ publishMode, publishedPort }) => publishMode === PublishMode.INGRESS && publishedPort,
  );
  return [
    ...sitesOf(spec).map((site) => make("Passage", { entrance: "site", site, beganAtMs })),
    ...ports.map((port) => make("Passage", { entrance: "port", port, beganAtMs })),
  ];
}

function newHandover(giver: Service, stack: string): Handover {
  const labels = { [STACK_LABEL]: stack, [TEAM_LABEL]: ownerOf(giver.spec) };
  const annotations = { name: nameOf(giver), labels };
  return make("Handover", {
    id: giver.id,
    annotations,
    clientPolicy: giver.spec?.clientPolicy ?? null,
  });
}

/** The options of the giver's sites in a form that needs nothing else of its spec. */
function optionsOf({ spec }: Service): Https | null {
  if (!spec?.https) return null;
  const certificateId = mountedCertificate(spec)?.secretId ?? spec.https.certificateId;
  return { ...spec.https, certificateId };
}

/** No quota counts the tasks of a removed service. So a team that has one keeps those of one deployment at a time. */
function wouldEvadeQuota(view: StoreView, { spec }: Service): boolean {
  const isOfRemoved = (one: Handover): boolean =>
    ownerOf(one) === ownerOf(spec) && !view.service.get(one.id) && one.passages.some(isOpen);
  return Boolean(spec && limitedTeam(view, spec)) && [...view.handover.all()].some(isOfRemoved);
}

/**
 * The hand-overs of a stack after a deployment that turns `before` into `after`; those without passages are over.
 * A giver that is serving for an earlier deployment goes on, for whichever service has its site or port now.
 */
function handoversAfter(
  before: StoreView,
  after: StoreView,
  stack: string,
  nowMs: number,
): readonly Handover[] {
  const services = [...after.service.by("stack", stack)];
  const addressed = (handover: Handover, passage: Passage): Passage | undefined => {
    const receiver = services.find(({ spec }) => claims(spec, passage));
    if (!receiver || receiver.id === handover.id) return undefined;
    const fits =
      ownerOf(receiver.spec) === ownerOf(handover) && publishesAlike(receiver.spec, passage);
    return fits ? { ...passage, receiverId: receiver.id } : undefined;
  };
  const handovers = new Map<string, Handover>();
  const open = new Set<string>();
  for (const handover of before.handover.all()) {
    if (labelOf(handover, STACK_LABEL) !== stack) continue;
    const passages = handover.passages
      .map((one) =>
        isOpen(one) ? (addressed(handover, one) ?? { ...one, switchedAtMs: nowMs }) : one,
      )
      .filter((one) => isPossible(after, handover.id, one));
    for (const passage of passages.filter(isOpen)) open.add(entranceText(passage));
    handovers.set(handover.id, { ...handover, passages });
  }
  const networkId = proxyOf(before)?.networkId;
  for (const giver of before.service.by("stack", stack)) {
    const now = after.service.get(giver.id);
    if (now === giver || (!now && wouldEvadeQuota(before, giver))) continue;
    const handover = handovers.get(giver.id) ?? newHandover(giver, stack);
    const virtualIp =
      giver.endpoint?.virtualIps.find((one) => one.networkId === networkId) ?? handover.virtualIp;
    const added = entrancesOf(giver, nowMs)
      .filter((one) => !claims(now?.spec ?? null, one) && !open.has(entranceText(one)))
      .flatMap((one) => addressed(handover, one) ?? [])
      .filter((one) => (virtualIp || one.entrance === "port") && isPossible(after, giver.id, one));
    if (added.length === 0) continue;
    const texts = new Set(added.map(entranceText));
    const passages = [
      ...handover.passages.filter((one) => !texts.has(entranceText(one))),
      ...added,
    ];
    // The tasks that serve for an earlier deployment were made for its options.
    const isServing = handover.passages.some((one) => one.entrance === "site" && isOpen(one));
    const https = isServing ? handover.https : optionsOf(giver);
    handovers.set(giver.id, { ...handover, virtualIp, passages, https });
  }
  return [...handovers.values()];
}

/** Adds to a deployment's transaction the hand-overs that lead to its end state, `after`. */
export function beginHandovers(
  tx: Transaction,
  after: StoreView,
  stack: string,
  nowMs: number,
): void {
  for (const handover of handoversAfter(tx.view, after, stack, nowMs)) {
    const stored = tx.view.handover.get(handover.id);
    if (!stored) tx.create("handover", handover);
    else if (handover.passages.length === 0) tx.remove("handover", stored);
    else if (!isDeepStrictEqual(handover.passages, stored.passages))
      tx.update("handover", handover);
  }
}
