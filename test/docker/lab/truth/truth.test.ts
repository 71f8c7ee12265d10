/** After each fault of a table, what Skep reports is compared with what an observer finds (docs/testing.md). */
import assert from "node:assert/strict";
import type { Finding, Health } from "../../../../contract/api/skep-types.ts";
import { useLab } from "../../../lab/lab.ts";
import { until } from "../../../system/until.ts";
import { IMAGE } from "../../busybox-image.ts";
import { FAULTS, type Action, type Fault } from "./faults.ts";
import { answers, PORT, program, servers, serversOn } from "./observer.ts";

const ROWS = FAULTS.filter(({ isInGate }) => isInGate || process.env["SKEP_FAULTS"] === "all");
/** The time from a repair until no finding remains. */
const REPAIRED_MS = 60_000;
/** How long the reports must stay correct. Some faults take a moment to show. */
const LASTS_MS = 6_000;
const WEB_REPLICAS = 2;

describe("what Skep reports after a fault of a machine", function () {
  this.timeout(600_000);
  const lab = useLab({ managers: 1, workers: 1 });
  const manager = (script: string) => lab.member("m1").host.run(script);
  const act = async (action: Action = "true"): Promise<void> => {
    await (typeof action === "string" ? lab.member("w1").host.run(action) : action(lab));
  };
  const create = (name: string, flags: string) =>
    manager(
      `swarm service create -d -q --no-resolve-image --name ${name} ${flags} ${IMAGE} sh -c '${program(name)}'`,
    );
  const findings = async (): Promise<readonly Finding[]> => {
    const { out } = await lab.member("m1").host.try("swarm doctor --format json");
    // Two cores for all machines make the disks slow.
    return (JSON.parse(out) as Health).Findings.filter(({ Code }) => Code !== "disk-slow");
  };

  /** Asserts that every service shows the number of servers that run; returns those numbers. */
  async function trueCounts(): Promise<Record<string, number>> {
    const rows = await manager("swarm service ls --format '{{.Name}} {{.Replicas}}'");
    const shown = Object.fromEntries(
      rows.split("\n").map((row) => [row.split(" ")[0]!, Number.parseInt(row.split(" ")[1]!)]),
    );
    const real: Record<string, number> = {};
    for (const name of Object.keys(shown)) real[name] = await servers(lab, name);
    assert.deepEqual(shown, real, "the replica counts are true");
    return real;
  }

  async function isWhole(): Promise<true> {
    const { fresh: _, ...counts } = await trueCounts();
    assert.deepEqual(counts, { agent: 2, solo: 1, web: WEB_REPLICAS });
    assert.deepEqual(await findings(), []);
    for (const { host } of lab.members)
      assert.ok(await answers(lab, host.address), `${host.name} answers`);
    return true;
  }

  /** Creates the services anew, with the only replica of `solo` on w1. A single failure is allowed, and no exit. */
  async function deploy(): Promise<void> {
    await manager("swarm service ls -q | xargs -r swarm service rm");
    for (const name of ["solo", "web", "agent", "fresh"]) await lab.cleared(name);
    await until("no finding is left", async () => (await findings()).length === 0);
    const policy = "--restart-condition on-failure --restart-max-attempts 1 --restart-delay 1s";
    await manager("swarm node update --availability pause m1");
    await create("solo", policy);
    await lab.settled("solo", 1);
    await manager("swarm node update --availability active m1");
    await create("web", `${policy} --replicas ${WEB_REPLICAS} --publish ${PORT}:80`);
    await create("agent", `${policy} --mode global`);
    await until("all services work", isWhole);
  }

  /** Asserts what must hold during the fault; returns the findings with its code. */
  async function truth({
    finding: code,
    replica,
    needsNewTask,
  }: Fault): Promise<readonly Finding[]> {
    const { agent: _, ...counts } = await trueCounts();
    assert.deepEqual(counts, { solo: 1, web: WEB_REPLICAS, ...(needsNewTask && { fresh: 2 }) });
    const place = (await serversOn(lab.member("w1").host, "solo")) === 1 ? "stays" : "moves";
    assert.equal(place, replica ?? place);
    assert.ok(await answers(lab, lab.member("m1").host.address), "the published port answers");
    const all = await findings();
    const aboutNodes = all.filter(({ Subject }) => Subject.Kind === "node");
    const named = new Set(aboutNodes.map(({ Subject }) => Subject.Name));
    assert.deepEqual([...named], code ? ["w1"] : [], JSON.stringify(all));
    const found = aboutNodes.filter(({ Code }) => Code === code);
    assert.equal(found[0]?.Code, code, JSON.stringify(all));
    return found;
  }

  /** Runs a finding's command on the machine that it names; returns its output. The row handles prose advice. */
  async function follow({ Next }: Finding): Promise<string> {
    const [, node = "m1", command = ""] = /^(?:on ([\w.]+): )?(.*)$/.exec(Next) ?? [];
    // The machines have no clock of their own to set.
    if (/^(start the machine|timedatectl)/.test(command)) return "";
    const host = lab.site.machines.find(({ address }) => address === node) ?? lab.member(node).host;
    const { out, err } = await host.try(command);
    return out + err;
  }

  // A fault that is not repaired would spoil the rows after it.
  this.bail(true);

  for (const fault of ROWS)
    it(`${fault.name}: reported correctly within ${fault.within} s`, async () => {
      await act(fault.prepare);
      await deploy();
      await act(fault.cause);
      const begunAt = performance.now();
      if (fault.needsNewTask)
        await create(
          "fresh",
          "--replicas 2 --restart-condition on-failure --restart-max-attempts 1",
        );
      const lasting = async () => {
        const seconds = (performance.now() - begunAt) / 1_000;
        let found = await truth(fault);
        for (const endsAt = performance.now() + LASTS_MS; performance.now() < endsAt;)
          found = await truth(fault);
        return { found, seconds };
      };
      const { found, seconds } = await until(
        "Skep reports the truth",
        lasting,
        fault.within * 1_000 + LASTS_MS,
      );
      process.stdout.write(`      ${seconds.toFixed(0)} s\n`);
      assert.ok(seconds <= fault.within);
      const outputs = await Promise.all(found.map(follow));
      assert.match(outputs.join(""), fault.shows ?? /^/);
      await act(fault.remove);
      await until("the repair has left no finding", isWhole, REPAIRED_MS);
      await act(fault.cleanUp);
    });
});
