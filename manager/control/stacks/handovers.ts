/**
 * Begins the handovers of the sites (domains or paths) and ports that a deployment moves from a source service to a
 * target service. A handover keeps the source's old tasks serving until the target is ready
 * (docs/decisions/0037-stack-records.md).
 */
import { isDeepStrictEqual } from "node:util";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { claims, siteOrPortText, isOpen, publishesAlike } from "../../../model/handover.ts";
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

/** One handover item (`Passage`) for each site of the source service, and for each ingress port that its spec publishes. */
function handoverItemsOf({ spec }: Service, beganAtMs: number): readonly Passage[] {
  const ports = (spec?.endpoint?.ports ?? []).filter(
    ({ publishMode, publishedPort }) => publishMode === PublishMode.INGRESS && publishedPort,
  );
  return [
    ...sitesOf(spec).map((site) => make("Passage", { entrance: "site", site, beganAtMs })),
    ...ports.map((port) => make("Passage", { entrance: "port", port, beganAtMs })),
  ];
}

function newHandover(source: Service, stack: string): Handover {
  const labels = { [STACK_LABEL]: stack, [TEAM_LABEL]: ownerOf(source.spec) };
  const annotations = { name: nameOf(source), labels };
  return make("Handover", {
    id: source.id,
    annotations,
    clientPolicy: source.spec?.clientPolicy ?? null,
  });
}

/**
 * The options of the source service's sites, with the certificate's ID filled in, so that they work without the rest
 * of its spec.
 */
function optionsOf({ spec }: Service): Https | null {
  if (!spec?.https) return null;
  const certificateId = mountedCertificate(spec)?.secretId ?? spec.https.certificateId;
  return { ...spec.https, certificateId };
}

/**
 * Quotas do not count the tasks of a removed service. A team with a quota may therefore keep such tasks running for
 * only one deployment at a time.
 */
function wouldEvadeQuota(view: StoreView, { spec }: Service): boolean {
  const isOfRemoved = (one: Handover): boolean =>
    ownerOf(one) === ownerOf(spec) && !view.service.get(one.id) && one.passages.some(isOpen);
  return Boolean(spec && limitedTeam(view, spec)) && [...view.handover.all()].some(isOfRemoved);
}

/**
 * The handovers of a stack after a deployment that turns `before` into `after`. A handover without items has ended. An
 * open item of an earlier deployment stays open, and its target becomes the service that has the site or port now.
 */
function handoversAfter(
  before: StoreView,
  after: StoreView,
  stack: string,
  nowMs: number,
): readonly Handover[] {
  const services = [...after.service.by("stack", stack)];
  const addressed = (handover: Handover, item: Passage): Passage | undefined => {
    const target = services.find(({ spec }) => claims(spec, item));
    if (!target || target.id === handover.id) return undefined;
    const fits = ownerOf(target.spec) === ownerOf(handover) && publishesAlike(target.spec, item);
    return fits ? { ...item, receiverId: target.id } : undefined;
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
    for (const item of passages.filter(isOpen)) open.add(siteOrPortText(item));
    handovers.set(handover.id, { ...handover, passages });
  }
  const networkId = proxyOf(before)?.networkId;
  for (const source of before.service.by("stack", stack)) {
    const now = after.service.get(source.id);
    if (now === source || (!now && wouldEvadeQuota(before, source))) continue;
    const handover = handovers.get(source.id) ?? newHandover(source, stack);
    const virtualIp =
      source.endpoint?.virtualIps.find((one) => one.networkId === networkId) ?? handover.virtualIp;
    const added = handoverItemsOf(source, nowMs)
      .filter((one) => !claims(now?.spec ?? null, one) && !open.has(siteOrPortText(one)))
      .flatMap((one) => addressed(handover, one) ?? [])
      .filter((one) => (virtualIp || one.entrance === "port") && isPossible(after, source.id, one));
    if (added.length === 0) continue;
    const texts = new Set(added.map(siteOrPortText));
    const passages = [
      ...handover.passages.filter((one) => !texts.has(siteOrPortText(one))),
      ...added,
    ];
    // Tasks that still serve a site for an earlier handover were created for that handover's site options, so those
    // options stay.
    const isServing = handover.passages.some((one) => one.entrance === "site" && isOpen(one));
    const https = isServing ? handover.https : optionsOf(source);
    handovers.set(source.id, { ...handover, virtualIp, passages, https });
  }
  return [...handovers.values()];
}

/** Adds to a deployment's transaction the handovers that lead to its end state, `after`. */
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
