/** Folds findings into their root cause, so that one cause gives one finding, which lists its consequences. */
import { byLevel, effectsOf } from "../../contract/views/findings.ts";
import { serviceName, slotsOf, tasksByService } from "../../contract/views/swarm.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import { OPT_OUT } from "../../contract/lost-data.ts";
import { ruleOf } from "../../contract/node-conditions.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { causesAmong, lastNodeOf, OUTAGES } from "./causes.ts";
import { aboutService } from "./check.ts";
import type { Facts } from "./facts.ts";

const NAMED_MAX = 3;

/**
 * Findings whose evidence is kept when they are folded into a cause, because it may show that they have another cause
 * after all.
 */
const WITH_EVIDENCE: ReadonlySet<string> = new Set([
  "disk-full",
  "tasks-failing",
  "update-rolled-back",
  "volume-backup-failed",
  "volume-backup-warning",
]);

const isOutage = ({ Code, Level }: Finding): boolean =>
  Level !== "note" && OUTAGES.some((code) => code === Code);

/**
 * Groups the findings by their root cause, which is a member of its own group. Findings that cause each other in a
 * cycle each form their own group.
 */
function byRoot(findings: readonly Finding[], facts: Facts): Map<Finding, readonly Finding[]> {
  const causeOf = causesAmong(findings, facts);
  const causes = new Map(findings.map((finding) => [finding, causeOf(finding)]));
  return groupBy(findings, (finding) => {
    const chain = new Set([finding]);
    let root = finding;
    for (let next = causes.get(root); next; next = causes.get(root)) {
      if (chain.has(next)) return finding;
      chain.add(next);
      root = next;
    }
    return root;
  });
}

/** Returns a lookup from a service's ID to the IDs of the services whose dependency on it is currently unmet. */
function dependantsIn({ services = [] }: Facts): (id: string) => readonly string[] {
  const ids = new Map(services.map((service) => [serviceName(service), service.ID]));
  const needs = services.flatMap(({ ID, ServiceStatus }) =>
    (ServiceStatus?.Dependencies ?? [])
      .filter(({ Met, Condition }) => !Met && Condition !== "completed")
      .map(({ Service }) => ({ ID, needed: ids.get(Service) })),
  );
  const byNeeded = groupBy(needs, ({ needed }) => needed);
  return (id) => byNeeded.get(id)?.map(({ ID }) => ID) ?? [];
}

const urlsText = (sites: readonly Site[]): string =>
  namesText(
    sites.map(({ URL: url }) => url),
    NAMED_MAX,
  );

/**
 * Folds each finding that is only a consequence into its root cause, and adds the sites that are down or at risk
 * because of it.
 */
export function foldConsequences(findings: readonly Finding[], facts: Facts): readonly Finding[] {
  const sites = (facts.sites ?? []).filter(({ Stopped }) => !Stopped);
  const sitesOf = groupBy(sites, ({ ServiceID }) => ServiceID);
  const tasksOf = tasksByService(facts.tasks ?? []);
  const dependantsOf = dependantsIn(facts);

  /** The services whose site is down, and that had a replica on the node. They may have no finding yet. */
  function downWith({ Code, Subject }: Finding): readonly string[] {
    if (Code !== "node-away") return [];
    const wasThere = (id: string): boolean =>
      slotsOf(tasksOf.get(id) ?? []).some(({ tasks }) => lastNodeOf(tasks) === Subject.ID);
    return sites.flatMap(({ State, ServiceID: id }) =>
      State === "down" && wasThere(id) ? id : [],
    );
  }

  const named = new Map(facts.services?.map((service) => [service.ID, aboutService(service)]));
  const placed = groupBy(facts.placements ?? [], ({ NodeID }) => NodeID);
  /**
   * Adds the services that run on a node to a finding about a condition of that node, even if it has not stopped them
   * yet.
   */
  function withExposed(finding: Finding): Finding {
    const { Code, Level, Subject } = finding;
    if (!ruleOf(Code) || Level === "note") return finding;
    const ids = new Set(placed.get(Subject.ID)?.map(({ ServiceID = "" }) => ServiceID));
    const exposed = [...ids]
      .flatMap((id) => named.get(id) ?? [])
      .map((one) => ({
        Code,
        Level: "note" as const,
        Subject: one,
        Cause: `service ${one.Name} runs on that node`,
      }));
    return ids.size === 0
      ? finding
      : { ...finding, Effects: [...(finding.Effects ?? []), ...exposed] };
  }

  const folded = [...byRoot(findings, facts)].map(([root, all]): Finding => {
    const effects = all.filter((one) => one !== root);
    const stricken = new Set([
      ...all.filter(isOutage).map(({ Subject }) => Subject.ID),
      ...downWith(root),
    ]);
    const reached = new Set(stricken);
    // The loop also visits the services that it adds.
    for (const id of reached) for (const dependant of dependantsOf(id)) reached.add(dependant);
    const theirs = [...reached].flatMap((id) => sitesOf.get(id) ?? []);
    const down = theirs.filter(({ State }) => State === "down");
    const atRisk = theirs.filter((site) => site.State !== "down" && !stricken.has(site.ServiceID));
    if (effects.length + down.length + atRisk.length === 0) return root;
    // List consequences that endanger data first, since only the first few are named.
    const isAboutData = ({ Code }: Finding): number => Number(/^(?:volume|offsite)-/.test(Code));
    const results = effects
      .toSorted((a, b) => isAboutData(b) - isAboutData(a))
      .map(({ Code, Cause, Evidence }) =>
        WITH_EVIDENCE.has(Code) && Evidence !== root.Evidence ? `${Cause} (${Evidence})` : Cause,
      );
    const more = results.length > NAMED_MAX ? [`and ${results.length - NAMED_MAX} more`] : [];
    // The node's finding advises on recovering the data. Add how a service that can do without its data stops waiting.
    const optOut = (facts.services ?? [])
      .filter(({ ID }) => effects.some(({ Subject }) => Subject.ID === ID))
      .flatMap(({ ServiceStatus }) => ServiceStatus?.Waits?.[0]?.Alternatives ?? [])
      .filter((text) => text.includes(OPT_OUT));
    // The leader's advice mentions an eviction only while that would end the wait.
    const grace = optOut.some((text) => text.includes("swarm node evict"))
      ? `, and the swarm's --reboot-grace is over. If the machine is off, "swarm node evict" ends that period`
      : "";
    const evidence = [
      root.Evidence.replace(/\.$/, ""),
      results.length > 0 && `As a result, ${[...results.slice(0, NAMED_MAX), ...more].join("; ")}`,
      optOut.length > 0 &&
        `A service with disposable data stops waiting once it has the label ${OPT_OUT}${grace}`,
      atRisk.length > 0 && `Requests to ${urlsText(atRisk)} may fail, for lack of a dependency`,
    ];
    const needing = atRisk.map(({ URL: url, ServiceID: ID, ServiceName: Name }) => ({
      Code: "dependency-unmet",
      Level: "warning" as const,
      Subject: { Kind: "service" as const, ID, Name },
      Cause: `requests to ${url} may fail`,
    }));
    return {
      ...root,
      Level: down.length > 0 ? "broken" : (all.toSorted(byLevel)[0] ?? root).Level,
      Cause:
        root.Cause + (down.length > 0 ? `, so visitors of ${urlsText(down)} get status 503` : ""),
      Evidence: evidence.filter(Boolean).join(". "),
      Effects: [...effectsOf(effects), ...needing],
    };
  });
  return folded.map(withExposed);
}
