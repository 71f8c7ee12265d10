import { swarmSchedule } from "../../contract/views/backups.ts";
import { byLevel } from "../../contract/views/findings.ts";
import type { Health, KnownFinding } from "../../contract/api/skep-types.ts";
import { accessPort, knownManagers, ownAddresses } from "./address-checks.ts";
import { foldIntoAwayNodes } from "./away-nodes.ts";
import { backups } from "./backup-checks.ts";
import { offsiteCopies } from "./offsite-checks.ts";
import { CLUSTER, type Check, type Checked } from "./check.ts";
import { conditions } from "./condition-checks.ts";
import { foldConsequences } from "./consequences.ts";
import { disasterLosses } from "./disaster-checks.ts";
import { drills } from "./drill-checks.ts";
import { encryption } from "./encryption-checks.ts";
import type { Facts } from "./facts.ts";
import { answers, dataTools, disks, dockerEngine, dockerSwarm, membership } from "./host-checks.ts";
import { images } from "./image-checks.ts";
import { clocks, lag, ports, quorum, state, versions } from "./manager-checks.ts";
import { addresses, fixedAddresses, overlays } from "./network-checks.ts";
import { certificates, nodesUp } from "./node-checks.ts";
import { beyondOperators } from "./operator-checks.ts";
import { receivers } from "./receiver-checks.ts";
import { pauses } from "./pause-checks.ts";
import { services } from "./service-checks.ts";
import { closedProxyPorts, maintenancePages, proxyPorts, proxyVersion } from "./proxy-checks.ts";
import { sites } from "./site-checks.ts";
import { duplicateDatabaseServers, stackNotices, unfinishedRequests } from "./stack-checks.ts";
import { stateBackups } from "./state-backup-checks.ts";
import { isUnled, unchecked, withoutCondition } from "./unchecked.ts";
import { volumes } from "./volume-checks.ts";
import { setAsideFiles, writtenFiles } from "./changed-file-checks.ts";
import { faults } from "./fault-checks.ts";
import { volumeOptions } from "./volume-option-checks.ts";
import { errorText } from "../../lib/error-text.ts";

/** The checks of what this node and the managers have just reported. */
const OF_PROBES: readonly Check[] = [
  ownAddresses,
  membership,
  quorum,
  ports,
  knownManagers,
  accessPort,
  lag,
  withoutCondition("Clock", clocks),
  state,
  faults,
  withoutCondition("Disk", disks),
  versions,
  withoutCondition("Runtime", dockerEngine),
  dockerSwarm,
  dataTools,
];

/** The checks of the stored state. None passes while that may be outdated, or while a part of it could not be read. */
const OF_STORE: readonly Check[] = [
  certificates,
  nodesUp,
  conditions,
  withoutCondition("Network", overlays),
  encryption,
  services,
  pauses,
  addresses,
  fixedAddresses,
  proxyPorts,
  closedProxyPorts,
  proxyVersion,
  sites,
  maintenancePages,
  stackNotices,
  unfinishedRequests,
  duplicateDatabaseServers,
  images,
  volumes,
  backups,
  stateBackups,
  offsiteCopies,
  disasterLosses,
  drills,
  volumeOptions,
  writtenFiles,
  setAsideFiles,
  beyondOperators,
  receivers,
  answers,
];

/** A check that throws must neither pass nor hide the others. */
function resultOf(
  check: Check,
  facts: Facts,
): (Checked & { readonly failed?: string }) | undefined {
  try {
    return check(facts);
  } catch (error) {
    const finding: KnownFinding = {
      Code: "check-failed",
      Level: "broken",
      Subject: CLUSTER,
      Cause: `a check of the doctor has failed (${check.name}), so its findings are missing`,
      Evidence: errorText(error),
      Next: "swarm doctor --bundle report.json, and report this as a bug",
    };
    return { passed: "", findings: [finding], failed: `${check.name} (the check has failed)` };
  }
}

/**
 * Runs all checks, without folding consequences into their causes. Notifications need that, to track each finding until
 * it is resolved.
 */
export function diagnoseInFull(facts: Facts): Health {
  // While this manager replays its log, only the quorum is checked. The other checks would report faults of the past.
  const [ofProbes, ofStore] = facts.swarm.CatchingUp ? [[quorum], []] : [OF_PROBES, OF_STORE];
  const isIncomplete = isUnled(facts) || Object.keys(facts.failures).length > 0;
  const results = [
    ...ofProbes.flatMap((check) => resultOf(check, facts) ?? []),
    ...ofStore
      .flatMap((check) => resultOf(check, facts) ?? [])
      .map((result) => (isIncomplete ? { ...result, passed: "" } : result)),
  ];
  const Passed = results.flatMap(({ passed, findings }) => (findings.length === 0 && passed) || []);
  const StateBackups = (facts.managers ?? []).flatMap(({ NodeID, Report }) =>
    Report?.StateBackup ? { ...Report.StateBackup, NodeID } : [],
  );
  const areBackupsOff = facts.swarm.Cluster !== undefined && swarmSchedule(facts.swarm) === "";
  return {
    ...(StateBackups.length > 0 && { StateBackups }),
    ...(areBackupsOff && { AreBackupsOff: true }),
    Findings: results.flatMap(({ findings }) => findings).toSorted(byLevel),
    Passed,
    Unknown: [...unchecked(facts), ...results.flatMap(({ failed }) => failed ?? [])],
  };
}

/** The health report for people, with consequences folded so that each cause has one finding. */
export function diagnose(facts: Facts, health: Health = diagnoseInFull(facts)): Health {
  const folded = foldIntoAwayNodes(foldConsequences(health.Findings, facts), facts);
  return { ...health, Findings: folded.toSorted(byLevel) };
}
