import type { NetworkReport, PeerProbe, Problem } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";

export interface NodeDiagnosis {
  readonly nodeId: string;
  readonly name: string;
  readonly findings: readonly Problem[];
  readonly passed: readonly string[];
  readonly peers: readonly PeerProbe[];
}

export type Examinee = Pick<NodeDiagnosis, "nodeId" | "name">;

/** The diagnosis of a node that does not respond. */
export function lost(who: Examinee, Cause: string, Evidence: string): NodeDiagnosis {
  const Next = `swarm node inspect --pretty ${shellWord(who.name)}`;
  return { ...who, findings: [{ Level: "warning", Cause, Evidence, Next }], passed: [], peers: [] };
}

/**
 * The report of a node, with the names of nodes, which know each other only by id. Commands of `swarm` work anywhere,
 * others on the node itself; `selfId` is the node that the reader is on.
 */
export function diagnosisOf(
  who: Examinee,
  { Findings, Passed, Peers }: NetworkReport,
  nameOf: (id: string) => string,
  selfId: string,
): NodeDiagnosis {
  const named = (text: string): string => text.replaceAll(/\b[a-z0-9]{25}\b/g, nameOf);
  const findings = Findings.map(({ Level, Cause, Evidence, Next = "" }): Problem => {
    const isLocal = Next === "" || Next.startsWith("swarm ") || who.nodeId === selfId;
    return {
      Level,
      Cause: named(Cause),
      Evidence: named(Evidence),
      Next: isLocal ? named(Next) : `on ${who.name}: ${Next}`,
    };
  });
  return { ...who, findings, passed: Passed, peers: Peers };
}
