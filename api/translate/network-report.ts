import type * as Skep from "../../contract/api/skep-types.ts";
import { FindingLevel, type NetworkReport } from "../../proto/generated.ts";
import { some } from "./common.ts";
import { Names } from "./names.ts";

type Finding = Skep.NetworkReport["Findings"][number];

const LEVELS = new Names<FindingLevel>("Level", {
  broken: FindingLevel.BROKEN,
  warning: FindingLevel.WARNING,
  mended: FindingLevel.MENDED,
});

export function networkReportJson({ findings, passed, peers }: NetworkReport): Skep.NetworkReport {
  return {
    Findings: findings.map(({ level, cause, evidence, next }): Finding => ({
      Level: LEVELS.word(level) as Finding["Level"],
      Repaired: some(level === FindingLevel.MENDED),
      Cause: cause,
      Evidence: evidence,
      Next: some(next),
    })),
    Passed: passed,
    Peers: peers.map((peer) => ({
      NodeID: peer.nodeId,
      Network: peer.network,
      Address: peer.address,
      Sent: peer.sent,
      Lost: peer.lost,
      Latency: peer.latencyUs * 1_000,
      MTU: peer.mtu,
      ExpectedMTU: peer.mtuExpected,
    })),
  };
}
