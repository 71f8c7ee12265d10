/** Users' requests for new certificates. A request only increases a counter; `manager/sites/certificates.ts` places the order. */
import { isAhead } from "../../../lib/schedule.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { ownerOf } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import type { SiteCertificate, SiteRenewal } from "../../../proto/generated.ts";
import { ISSUES_MAX, isRenewalOpen, spareAt } from "../../sites/renewal.ts";
import { hostsOf, proxyOf, type EnabledProxy, type Host } from "../../sites/site-lookup.ts";
import type { StoreView } from "../../store/tables.ts";
import { readView, type Rpc } from "../context.ts";
import { timeText } from "./site-states.ts";

/** The host names whose paths are all served by services of `team`; all host names if `team` is empty. */
function hostsFor(view: StoreView, proxy: EnabledProxy, team: string): readonly Host[] {
  return hostsOf(view, proxy).filter(
    ({ routes }) => team === "" || routes.every(({ service }) => ownerOf(service.spec) === team),
  );
}

/** Why the swarm orders no certificate for the name; empty if it does. */
function whyNotOrdered({ name, isOwn, leavesTls }: Host): string {
  if (leavesTls) return `${name} has no certificate here, as it has skep.https.tls=front`;
  return isOwn
    ? `${name} has a certificate of your own, which the swarm cannot renew: give its service a secret with a new one`
    : "";
}

/** The authority's rate limits apply to the whole swarm's account, so a team may neither skip a back-off nor renew often. */
function checkTeamLimits(record: SiteCertificate, nowMs: number): void {
  const other = `Next, as an admin: swarm proxy renew ${record.id}`;
  if (record.retryAtMs > nowMs && !isAhead(record.failedAtMs, nowMs))
    throw failedPrecondition(
      `the last order for ${record.id} has failed: ${record.error}. The swarm tries again at ${timeText(record.retryAtMs)}. ${other}`,
      { details: { reason: "retry-pending", name: record.id } },
    );
  const spareAtMs = spareAt(record, nowMs);
  if (spareAtMs > nowMs)
    throw failedPrecondition(
      `a team gets ${ISSUES_MAX} certificates a week for a name, so it can renew ${record.id} again at ${timeText(spareAtMs)}. ${other}`,
    );
}

export const renewSites: Rpc<"renewSites"> = ({ store, clock }, request, call) =>
  store.update((tx) => {
    const { team = "" } = call.caller;
    const proxy = proxyOf(tx.view);
    if (!proxy) throw failedPrecondition("the proxy is not enabled. Next: swarm proxy enable");
    const all = hostsFor(tx.view, proxy, team);
    const named = [...new Set(request.names.map((name) => name.toLowerCase()))].map((name) => {
      const host = all.find((one) => one.name === name);
      if (host) return host;
      const whose = team === "" ? "no site" : `no site of team ${team}`;
      throw new SwarmError("not-found", `${whose} has the name ${name}. Next: swarm proxy ls`);
    });
    const hosts = named.length > 0 ? named : all;
    const skipped = hosts.map(whyNotOrdered).filter(Boolean);
    const names = hosts.filter((host) => whyNotOrdered(host) === "").map(({ name }) => name);
    if (names.length === 0 || (named.length > 0 && skipped.length > 0))
      throw failedPrecondition(skipped.join("; ") || "there is no site to renew");
    for (const id of names) {
      const old = tx.view.siteCertificate.get(id);
      // A repeated request waits for the same order.
      if (old && isRenewalOpen(old)) continue;
      if (old && team !== "" && proxy.spec.acmeDirectory !== "") checkTeamLimits(old, clock.now());
      if (old) tx.update("siteCertificate", { ...old, renewalsAsked: old.renewalsAsked + 1 });
      else tx.create("siteCertificate", make("SiteCertificate", { id, renewalsAsked: 1 }));
    }
    return { names, skipped };
  }, call);

function renewalOf(record: SiteCertificate, host: Host, { status }: EnabledProxy): SiteRenewal {
  const { id: name, expiresAtMs, reach, error } = record;
  const pending = { name, expiresAtMs, isDone: false, error: "" };
  if (isRenewalOpen(record)) return pending;
  if (record.renewalsDone < record.renewalsAsked) {
    const causes = [reach?.text, error && `the certificate authority has issued nothing: ${error}`];
    return { ...pending, error: causes.filter(Boolean).join("; ") };
  }
  if (status?.served[name] === host.digest) return { ...pending, isDone: true };
  return { ...pending, error: status?.error ?? "" };
}

export const listRenewals: Rpc<"listRenewals"> = async (modules, { consistency }, call) => {
  const view = await readView(modules, consistency, call);
  const proxy = proxyOf(view);
  if (!proxy) return { renewals: [] };
  const renewals = hostsFor(view, proxy, call.caller.team ?? "").flatMap((host) => {
    const record = view.siteCertificate.get(host.name);
    const isAsked = record && record.renewalsAsked > 0 && whyNotOrdered(host) === "";
    return isAsked ? [renewalOf(record, host, proxy)] : [];
  });
  return { renewals };
};
