/** Puts managers back to snapshots, and checks what they have. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Health } from "../../contract/api/skep-types.ts";
import type { SavedMarks } from "../../raft/shell/driver/peer-progress-record.ts";
import { until, type SystemCluster } from "./cluster.ts";
import type { SwarmProcess } from "./swarm-process.ts";
import { assertMentions } from "../assert-error.ts";

export async function done(node: SwarmProcess, line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await node.swarm(...line.split(" "), ...more);
  assert.equal(code, 0, out + err);
  return out;
}

/** Copies a running manager's state. Returns a function that puts it back while the manager is down. */
export function snapshotOf(node: SwarmProcess): () => void {
  const parts = ["raft", "changes"].map((name) => path.join(node.dir, name));
  node.freeze();
  for (const part of parts) fs.cpSync(part, `${part}-snapshot`, { recursive: true });
  node.thaw();
  return () => {
    for (const part of parts) {
      fs.rmSync(part, { recursive: true });
      fs.renameSync(`${part}-snapshot`, part);
    }
  };
}

export async function create(node: SwarmProcess, Name: string): Promise<void> {
  await until(`${Name} is created`, async () => {
    if (!(await configs(node)).includes(Name))
      await node.post("/configs/create", { Name, Data: "eA==" });
    return true;
  });
}

export async function configs(node: SwarmProcess): Promise<readonly string[]> {
  const all = await node.get<{ Spec: { Name: string } }[]>("/configs?consistency=linearizable");
  return all.map(({ Spec }) => Spec.Name).toSorted();
}

/** Makes a change, and waits until another manager has saved that `node` has it. */
export async function witnessedChange(cluster: SystemCluster, node: SwarmProcess, name: string) {
  const { id } = JSON.parse(fs.readFileSync(path.join(node.dir, "raft/member.json"), "utf8"));
  await create(node, name);
  const { Version } = await node.get<{ Version: { Index: number } }>(`/configs/${name}`);
  const knows = ({ dir }: SwarmProcess): boolean => {
    const { marks }: { marks: SavedMarks } = JSON.parse(
      fs.readFileSync(path.join(dir, "raft/marks.json"), "utf8"),
    );
    return (new Map(marks).get(id)?.index ?? 0) >= Version.Index;
  };
  await until("the mark is saved", async () => cluster.nodes.some(knows) || undefined);
}

export function doctorSays(node: SwarmProcess, text: RegExp): Promise<boolean> {
  return until(`the doctor says ${text}`, async () => {
    assert.match((await node.swarm("doctor")).out, text);
    return true;
  });
}

/** Waits until the doctor of `node` has a finding with this code that advises `next`. */
export function doctorFinds(node: SwarmProcess, code: string, next: string): Promise<boolean> {
  return until(`the doctor finds ${code}`, async () => {
    const { Findings } = JSON.parse((await node.swarm("doctor", "--format", "json")).out) as Health;
    const advice = Findings.filter(({ Code }) => Code === code).map(({ Next }) => Next);
    assertMentions(advice.join("\n"), next);
    return true;
  });
}

export async function allHave(cluster: SystemCluster, names: readonly string[]): Promise<void> {
  const count = cluster.nodes.length;
  for (const node of cluster.nodes)
    await until(`${node.name} has the changes`, async () => {
      assert.deepEqual(await configs(node), names);
      return true;
    });
  const well = `${count} of ${count} managers are up.*state \\(${count} managers agree\\)`;
  await doctorSays(cluster.node("m1"), new RegExp(well, "s"));
}

export const kill = (...nodes: readonly SwarmProcess[]): Promise<unknown> =>
  Promise.all(nodes.map((node) => node.stop("SIGKILL")));
