/** Faults of the managers and of the paths to them. What Skep reports is compared with what happens (docs/testing.md). */
import assert from "node:assert/strict";
import type { Finding, Health } from "../../../../contract/api/skep-types.ts";
import { useLab } from "../../../lab/lab.ts";
import { until } from "../../../system/until.ts";
import { IMAGE } from "../../busybox-image.ts";
import { program, servers, serversOn } from "./observer.ts";

const MANAGERS = ["m1", "m2", "m3"];
/** The time from a repair until no finding remains. */
const REPAIRED_MS = 120_000;
/** How long the reports must stay correct. */
const LASTS_MS = 6_000;
const STATE = "/var/lib/skep";
/** The ports for nodes and for Raft. */
const BOTH_PORTS = "tcp dport { 2377, 2378 }";

/** The managers when a row begins. */
interface Roles {
  readonly leader: string;
  readonly first: string;
  readonly second: string;
}

interface Row {
  readonly name: string;
  readonly cause: (roles: Roles) => Promise<unknown>;
  /** Seconds from the end of `cause` until `truth` holds. */
  readonly within: number;
  /** Asserts what Skep must report and do. */
  readonly truth: (roles: Roles) => Promise<unknown>;
  /** How long it must then hold. @default LASTS_MS */
  readonly lastsMs?: number;
  /** What the operator does, besides removing the firewall's rules. */
  readonly repair?: (roles: Roles) => Promise<unknown>;
}

describe("what Skep reports after a fault of the managers", function () {
  this.timeout(600_000);
  const lab = useLab({ managers: 3, workers: 1 });
  const on = (name: string, script: string) => lab.member(name).host.run(script);
  const address = (name: string) => lab.member(name).host.address;
  const start = (name: string) => lab.member(name).swarmd.start();
  const kill = (name: string) => lab.member(name).swarmd.stop("SIGKILL");
  const signal = (name: string, which: string) =>
    on(name, `kill -${which} $(systemctl show --value --property MainPID swarmd)`);
  const copyState = (name: string) =>
    on(name, `rm -rf /root/copy; cp -a ${STATE} /root/copy; rm -f /root/copy/disk-reserve`);
  const putBack = (name: string) => on(name, `rm -r ${STATE}; mv /root/copy ${STATE}`);
  const write = (name: string, config: string) =>
    until(`${name} creates ${config}`, async () => {
      await on(name, `swarm config inspect ${config} || echo x | swarm config create ${config} -`);
      return true;
    });
  const configs = async (name: string): Promise<readonly string[]> => {
    const path = "/configs?consistency=local";
    const all = await lab.member(name).swarmd.get<{ Spec: { Name: string } }[]>(path);
    return all.map(({ Spec }) => Spec.Name).toSorted();
  };
  const drop = (name: string, match: string) =>
    on(
      name,
      `nft 'add table inet cut; add chain inet cut in { type filter hook input priority -10; }; add rule inet cut in ${match} drop'`,
    );
  const leaderOf = async (name: string): Promise<string> => {
    const rows = await on(name, "swarm node ls --format '{{.Hostname}} {{.ManagerStatus}}'");
    return /^(\w+) Leader$/m.exec(rows)?.[1] ?? assert.fail(`no leader: ${rows}`);
  };

  async function doctor(name: string): Promise<Health> {
    const { out } = await lab.member(name).host.try("swarm doctor --format json");
    const health = JSON.parse(out) as Health;
    // Two cores for all machines make the disks slow.
    return { ...health, Findings: health.Findings.filter(({ Code }) => Code !== "disk-slow") };
  }

  function find({ Findings }: Health, code: string, subject?: string): Finding {
    const found = Findings.find(
      ({ Code, Subject }) => Code === code && Subject.Name === (subject ?? Subject.Name),
    );
    return found ?? assert.fail(`no ${code}: ${JSON.stringify(Findings)}`);
  }

  /** Asserts that the finding's command names a connection that really fails. */
  async function probeFails({ Next }: Finding, asked: string): Promise<void> {
    const [, name = asked, host, port] = /^(?:on (\w+): )?nc -vz (\S+) (\d+)$/.exec(Next) ?? [];
    assert.ok(port, Next);
    await on(name, `! timeout 1 bash -c '</dev/tcp/${host}/${port}'`);
  }

  /** Asserts that the only replica of `solo` runs on w1, and nowhere else. */
  async function soloStays(): Promise<void> {
    assert.equal(await serversOn(lab.member("w1").host, "solo"), 1);
    assert.equal(await servers(lab, "solo"), 1);
  }

  async function isWhole(): Promise<true> {
    const leader = await leaderOf("m1");
    const { Findings, Passed } = await doctor(leader);
    assert.deepEqual(Findings, []);
    assert.match(Passed.join(), /3 of 3 managers are up, 2 needed: 1 more may fail/);
    for (const name of MANAGERS) assert.deepEqual(await configs(name), await configs(leader));
    assert.equal(await servers(lab, "solo"), 1);
    return true;
  }

  const ROWS: readonly Row[] = [
    {
      name: "a worker is cut from the leader alone",
      cause: ({ leader }) => drop("w1", `ip saddr ${address(leader)}`),
      within: 30,
      // Longer than the grace period on a silent node.
      lastsMs: 30_000,
      truth: async ({ leader }) => {
        const health = await doctor(leader);
        const finding = find(health, "node-cut-off", "w1");
        assert.ok(finding.Cause.endsWith(`${leader} at ${address(leader)}:2377`), finding.Cause);
        assert.doesNotMatch(JSON.stringify(health), /start the machine/);
        await probeFails(finding, leader);
        assert.equal(await leaderOf(leader), leader);
        await soloStays();
      },
    },
    {
      name: "the leader's port for nodes is blocked",
      cause: ({ leader }) => drop(leader, "iifname eth0 tcp dport 2377"),
      within: 30,
      truth: async ({ leader, first }) => {
        const next = await leaderOf(first);
        assert.notEqual(next, leader);
        const states = await on(next, "swarm node ls --format '{{.Status}}'");
        assert.deepEqual(states.split("\n"), Array(4).fill("Ready"));
        await write(first, "after-handover");
        await probeFails(find(await doctor(next), "manager-unreachable", leader), next);
        await soloStays();
      },
    },
    {
      name: "a worker reaches only the leader",
      cause: async ({ first, second }) => {
        for (const name of [first, second])
          await drop(name, `ip saddr ${address("w1")} tcp dport 2377`);
      },
      within: 45,
      truth: async ({ leader, first, second }) => {
        const health = await doctor(leader);
        assert.doesNotMatch(health.Passed.join(), /more may fail/);
        const forecast = await on(leader, `swarm node what-if --down ${leader}`);
        for (const name of [first, second]) {
          const finding = find(health, "manager-unreachable", name);
          assert.match(finding.Cause, /^w1 cannot reach/);
          await probeFails(finding, leader);
          assert.ok(forecast.includes(`${address(name)}:2377: w1.`), forecast);
        }
        await soloStays();
      },
    },
    {
      name: "the followers are cut from each other",
      cause: async ({ first, second }) => {
        await drop(first, `ip saddr ${address(second)} ${BOTH_PORTS}`);
        await drop(second, `ip saddr ${address(first)} ${BOTH_PORTS}`);
      },
      within: 45,
      truth: async ({ leader }) => {
        const health = await doctor(leader);
        assert.match(find(health, "quorum-at-risk").Cause, /do not reach each other/);
        assert.doesNotMatch(health.Passed.join(), /more may fail/);
        await probeFails(find(health, "manager-unreachable"), leader);
        assert.match(await on(leader, `swarm node what-if --down ${leader}`), /would lose quorum/);
      },
    },
    {
      name: "a manager is put back to a copy of its state directory",
      cause: async ({ leader, first }) => {
        await signal(first, "STOP");
        await copyState(first);
        await signal(first, "CONT");
        for (const name of ["one", "two", "three"]) await write(leader, name);
        await until(`${first} has them`, async () => (await configs(first)).includes("three"));
        await kill(first);
        await putBack(first);
        await start(first);
      },
      within: 90,
      truth: async ({ first }) => {
        await isWhole();
        await on(
          first,
          `ls -d ${STATE}/raft.replaced-* || journalctl -u swarmd | grep 'is now a manager'`,
        );
        assert.equal(await on(first, "systemctl show --value --property NRestarts swarmd"), "0");
      },
    },
    {
      name: "managers hold different state",
      // The copy of `first` is older than an election and a write, both of which `second` misses.
      cause: async ({ leader, first, second }) => {
        for (const name of [first, second]) await signal(name, "STOP");
        await copyState(first);
        for (const name of [second, leader]) await kill(name);
        await signal(first, "CONT");
        await start(leader);
        await write(leader, "acked");
        for (const name of [leader, first]) await kill(name);
        await putBack(first);
        await Promise.all([first, second].map(start));
        await write(second, "later");
        // Its log has to be longer than that of the old leader, which would otherwise repair it.
        for (let count = 0; count < 20; count++) await write(second, `latest-${count}`);
        await start(leader);
      },
      within: 90,
      truth: async ({ leader, second }) => {
        assert.equal(find(await doctor(second), "manager-state-differs", leader).Level, "broken");
        await assert.rejects(configs(leader));
      },
      repair: async ({ leader, second }) => {
        const { Next } = find(await doctor(second), "manager-state-differs", leader);
        const [demote = "", promote = ""] = Next.match(/swarm node \w+ \w+/g) ?? [];
        await on(second, demote);
        await until(`${leader} is a worker`, async () => {
          return (
            (await on(leader, "swarm info --format '{{.Swarm.ControlAvailable}}'")) === "false"
          );
        });
        await on(second, promote);
      },
    },
  ];

  before(async () => {
    for (const name of MANAGERS) await on("m1", `swarm node update --availability pause ${name}`);
    await on(
      "m1",
      `swarm service create -d -q --no-resolve-image --name solo ${IMAGE} sh -c '${program("solo")}'`,
    );
    await lab.settled("solo", 1);
    for (const name of MANAGERS) await on("m1", `swarm node update --availability active ${name}`);
    await until("no finding is left", isWhole);
  });

  // A fault that is not repaired would spoil the rows after it.
  this.bail(true);

  for (const { name, cause, within, truth, lastsMs = LASTS_MS, repair } of ROWS)
    it(`${name}: reported correctly within ${within} s`, async () => {
      const leader = await leaderOf("m1");
      const [first = "", second = ""] = MANAGERS.filter((one) => one !== leader);
      const roles = { leader, first, second };
      await cause(roles);
      const begunAt = performance.now();
      const holds = () => truth(roles).then(() => true);
      await until("Skep reports the truth", holds, within * 1_000);
      process.stdout.write(`      ${((performance.now() - begunAt) / 1_000).toFixed(0)} s\n`);
      for (const endsAt = performance.now() + lastsMs; performance.now() < endsAt;) await holds();
      await repair?.(roles);
      for (const { host } of lab.members)
        await host.run("nft 'add table inet cut; delete table inet cut'");
      await until("the repair has left no finding", isWhole, REPAIRED_MS);
    });
});
