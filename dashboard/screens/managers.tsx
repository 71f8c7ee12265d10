import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Manager } from "../../contract/api/skep-types.ts";
import { byName } from "../../lib/by-name.ts";
import { formatBytes, NS_PER_MS } from "../../lib/units.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { managersKey, quorumNow } from "../../client/views/quorum.ts";
import { usePage } from "../page-context.ts";
import { useAnswer } from "../use-answer.ts";

function headline({ total, spare, isLed }: ReturnType<typeof quorumNow>): string {
  if (!isLed || spare < 0) return "No leader: nothing can be changed";
  if (total === 1) return "There is one manager: if it fails, nothing can be changed";
  if (spare === 0) return "One more manager failure loses quorum";
  return spare === 1 ? "One more manager may fail" : `${spare} more managers may fail`;
}

function Report({ manager, newest }: { manager: Manager; newest: number }): JSX.Element {
  const { Report: report, Error: reason = "no answer" } = manager;
  if (!report)
    return (
      <td colSpan={6} class="short">
        {reason}
      </td>
    );
  const { Term, LastIndex, Disk, Version } = report;
  return (
    <>
      <td class="minor">{Term}</td>
      <td class="minor">{LastIndex}</td>
      <td>{newest - LastIndex}</td>
      <td>{formatBytes(Disk.FreeBytes)}</td>
      <td class="minor">{Math.ceil(Disk.SyncTime / NS_PER_MS)} ms</td>
      <td class="minor">{Version}</td>
    </>
  );
}

/** Raft's health: how many managers may still fail, and each one's replication progress. */
export function ManagersScreen({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const [round, setRound] = useState(0);
  const quorum = quorumNow(swarm.nodes);
  // Refetched when the managers or the leader change, and on request: each fetch calls every manager.
  const { value: managers = [], error } = useAnswer(
    "GET /skep/v1/managers",
    {},
    `${round} ${managersKey(swarm.nodes)}`,
  );
  if (usePage().contact.lostAt !== undefined) return <h1>The state of the managers is unknown</h1>;
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const nameOf = ({ NodeID, Addr }: Manager): string => names.get(NodeID) ?? Addr;
  const inOrder = managers.toSorted((a, b) => byName(nameOf(a), nameOf(b)));
  const newest = Math.max(0, ...managers.map(({ Report }) => Report?.LastIndex ?? 0));
  return (
    <>
      <h1>{headline(quorum)}</h1>
      <p class="quiet">
        {quorum.up} of {quorum.total} managers answer.
      </p>
      {error !== "" && <p class="banner">{error}</p>}
      <div class="wide" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th>Manager</th>
              <th class="minor">Term</th>
              <th class="minor">Log</th>
              <th>Behind</th>
              <th>Disk free</th>
              <th class="minor">Durable in</th>
              <th class="minor">Version</th>
            </tr>
          </thead>
          <tbody>
            {inOrder.map((manager) => (
              <tr key={manager.NodeID || manager.Addr}>
                <th scope="row">
                  {nameOf(manager)}
                  {manager.Report?.LeaderID === manager.NodeID && <b class="badge">leader</b>}
                </th>
                <Report manager={manager} newest={newest} />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <button type="button" onClick={() => setRound(round + 1)}>
        Ask again
      </button>
    </>
  );
}
