/**
 * Reports a node that is down as one finding. Its consequences for the swarm as a whole are folded into that finding
 * here; causes.ts handles those for services.
 */
import { effectsOf } from "../../contract/views/findings.ts";
import { isWanted } from "../../contract/views/swarm.ts";
import type { Finding, Manager } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { namesText } from "../../lib/counted.ts";
import type { Facts } from "./facts.ts";

const NAMED_MAX = 3;

/** Whether the managers that are not away are up, and reach each other. */
function areOthersWell(managers: readonly Manager[], away: ReadonlySet<string>): boolean {
  const isWell = ({ Report, RaftReachable }: Manager): boolean =>
    Report !== undefined &&
    RaftReachable &&
    !Report.HasLostChanges &&
    (Report.Unreachable ?? []).every((id) => away.has(id));
  return managers.every((one) => away.has(one.NodeID) || isWell(one));
}

/**
 * The absent nodes that explain why addresses in a site's DNS records do not answer; none unless they explain all of
 * them. DNS often has a node's public address, which the swarm does not know. So each absent node whose own address is
 * not among them may explain one unknown address.
 */
function explaining({ Problem }: Site, nodes: readonly Node[], away: readonly Node[]): Node[] {
  const silent = Problem?.SilentAddresses ?? [];
  const isSilent = ({ Status }: Node): boolean => silent.includes(Status.Addr ?? "");
  if (nodes.some((node) => isSilent(node) && !away.includes(node))) return [];
  const unknown = silent.filter((one) => !nodes.some(({ Status }) => Status.Addr === one));
  const named = away.filter(isSilent);
  if (unknown.length === 0) return named;
  return unknown.length <= away.length - named.length ? [...away] : [];
}

/** Folds the findings about the quorum, managers, global services and DNS into those of the nodes that cause them. */
export function foldIntoAwayNodes(findings: readonly Finding[], facts: Facts): readonly Finding[] {
  const { nodes = [], managers = [], sites = [], services = [], tasks = [] } = facts;
  const ids = new Set(
    findings.filter(({ Code }) => Code === "node-away").map(({ Subject }) => Subject.ID),
  );
  if (ids.size === 0) return findings;
  const away = nodes.filter(({ ID }) => ids.has(ID));
  const voters = managers.filter((one) => ids.has(one.NodeID) && !one.Learner && !one.Report);
  const sitesOf = ({ Code, Subject }: Finding): readonly Site[] =>
    sites.filter(({ ServiceID, Problem }) => ServiceID === Subject.ID && Problem?.Code === Code);

  /** The ids of the nodes that explain a finding. */
  function causesOf(finding: Finding): readonly string[] {
    const { Code, Level, Subject } = finding;
    if (Level !== "warning") return [];
    if (Code === "manager-unreachable") return ids.has(Subject.ID) ? [Subject.ID] : [];
    if (Code === "quorum-at-risk")
      return areOthersWell(managers, ids) ? voters.map(({ NodeID }) => NodeID) : [];
    if (Code === "tasks-missing") {
      const { Spec, ServiceStatus } = services.find(({ ID }) => ID === Subject.ID) ?? {};
      const missing = (ServiceStatus?.DesiredTasks ?? 0) - (ServiceStatus?.RunningTasks ?? 0);
      const wanted = tasks.filter((task) => task.ServiceID === Subject.ID && isWanted(task));
      const lost = [...ids].filter((id) => wanted.some(({ NodeID }) => NodeID === id));
      return Spec?.Mode?.Global && missing <= lost.length ? lost : [];
    }
    const causes = sitesOf(finding).map((site) => explaining(site, nodes, away));
    return causes.every((one) => one.length > 0) ? causes.flat().map(({ ID }) => ID) : [];
  }

  const causes = new Map(findings.map((finding) => [finding, causesOf(finding)]));
  function withEffects(finding: Finding): Finding {
    const effects = findings.filter((one) => causes.get(one)?.includes(finding.Subject.ID));
    const withCode = (code: string): readonly Finding[] =>
      effects.filter(({ Code }) => Code === code);
    const [quorum] = withCode("quorum-at-risk");
    const lacking = withCode("tasks-missing").map(({ Subject }) => Subject.Name);
    const led = effects.flatMap(sitesOf);
    const names = [...new Set(led.map(({ URL: url }) => url.split("/")[2] ?? url))];
    const addresses = [...new Set(led.flatMap(({ Problem }) => Problem?.SilentAddresses ?? []))];
    const evidence = [
      finding.Evidence,
      quorum?.Evidence,
      lacking.length > 0 && `its tasks of ${namesText(lacking, NAMED_MAX)} are missing`,
      led.length > 0 &&
        `DNS still leads visitors of ${namesText(names, NAMED_MAX)} to ${addresses.join(", ")}. If it stays down, remove it from DNS`,
    ];
    return {
      ...finding,
      Cause: quorum ? `${finding.Cause}, and ${quorum.Cause}` : finding.Cause,
      Effects: [...(finding.Effects ?? []), ...effectsOf(effects)],
      Evidence: evidence.filter(Boolean).join("; "),
    };
  }
  return findings
    .filter((finding) => causes.get(finding)?.length === 0)
    .map((finding) => (finding.Code === "node-away" ? withEffects(finding) : finding));
}
