import { FindingLevel, type NetworkReport } from "../../proto/generated.ts";
import { some, type Json } from "./common.ts";
import { Names } from "./names.ts";

const LEVELS = new Names<FindingLevel>("Level", {
  broken: FindingLevel.BROKEN,
  warning: FindingLevel.WARNING,
  mended: FindingLevel.MENDED,
});

/** The state of a node's networks, with findings as in `swarm doctor`. */
export function networkReportJson({ findings, well, peers }: NetworkReport): Json {
  return {
    Findings: findings.map(({ level, cause, evidence, next }) => ({
      Level: LEVELS.word(level),
      Cause: cause,
      Evidence: evidence,
      Next: some(next),
    })),
    Well: well,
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
