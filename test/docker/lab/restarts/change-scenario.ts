import assert from "node:assert/strict";
import { systemClock } from "../../../../lib/clock.ts";
import { SeededRandom } from "../../../../lib/random.ts";
import type { Failure } from "../../../lab/app/visits.ts";
import { summaryOf, WHOAMI_PORT, type OverlayLab } from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/cluster.ts";

/** Duration of the changes, and the interval between requests: releases are measured with 60 and 1. */
const MINUTES = Number(process.env["SKEP_CHANGE_MINUTES"] ?? 5);
const REQUEST_EVERY_MS = Number(process.env["SKEP_REQUEST_EVERY_MS"] ?? 5);
const SEED = process.env["SKEP_CHANGE_SEED"] ?? "fen";
const PORT = 8091;
const NETWORK = "fen";
const WEB = "water";
const REPLICAS = [4, 6, 8] as const;
/** Other services on the same network. */
const OTHERS = ["frog", "heron", "newt"] as const;
/** Requests in flight when a task was killed, and those sent until every node knows that it is gone. */
const BEFORE_MS = 1_000;
const GONE_MS = 4_000;
/** Enough for the requests to the killed tasks of an hour. */
const FAILURES_MAX = 500_000;
const PARALLEL = 2_000;
/** Maximum time for a change on a busy machine. */
const CHANGE_MS = 120_000;
/** The same limit for each task of an update, which first drains its connections. */
const REPLACE_MS = 30_000;

/** Services, nodes and engines change and fail in random order while an outside client asks a published port. */
export function changeScenario(overlayLab: OverlayLab): void {
  const { lab } = overlayLab;
  const { cluster } = lab;

  it(`${MINUTES} minutes of changes lose only requests to killed tasks`, async function () {
    this.timeout(MINUTES * 60_000 + 5 * CHANGE_MS);
    const random = new SeededRandom(SEED);
    const pick = <T>(items: readonly T[]): T => items[random.uint32() % items.length] as T;
    const endpoint = { Ports: [{ TargetPort: WHOAMI_PORT, PublishedPort: PORT }] };
    let replicas: number = REPLICAS[0];
    const present = new Set<string>();
    const kills: { from: number; to: number }[] = [];
    let done = 0;
    const isLost = ({ at }: Failure): boolean =>
      !kills.some(({ from, to }) => at >= from - BEFORE_MS && at <= to + GONE_MS);

    const updated = (): Promise<boolean> =>
      until(
        "the update is complete",
        async () => {
          const { UpdateStatus } = await cluster.service(WEB);
          return UpdateStatus?.State === "completed" ? true : undefined;
        },
        replicas * REPLACE_MS,
      );
    const whole = async (): Promise<void> => {
      await cluster.allReady();
      await lab.settled(WEB, replicas);
    };
    /** An engine that is stopped during a start may be unable to remove that container, which it then calls dead. */
    const cleared = (service: string): Promise<boolean> =>
      until(
        `the containers of ${service} are removed or dead`,
        async () => {
          for (const { host, id } of await lab.containers(service, true)) {
            const { State } = await lab.member(host).host.docker.getContainer(id).inspect();
            assert.equal(State.Status, "dead");
          }
          return true;
        },
        CHANGE_MS,
      );
    /** Ends what runs on a host; an engine takes seconds for it. */
    const kill = async (harm: () => Promise<void>): Promise<void> => {
      const from = systemClock.now();
      await harm();
      kills.push({ from, to: systemClock.now() });
    };
    /** Takes the worker away until its tasks run elsewhere. */
    const loseWorker = async (
      harm: () => Promise<void>,
      repair: () => Promise<void>,
    ): Promise<void> => {
      await kill(harm);
      try {
        await until("the other hosts run the tasks", async () => {
          const { ID, Status } = await cluster.object(lab.member("w1").swarmd);
          assert.equal(Status.State, "down");
          const tasks = await cluster.running(WEB, replicas, 1_000);
          return tasks.every(({ NodeID }) => NodeID !== ID) || undefined;
        });
      } finally {
        await repair();
      }
    };
    const changes: Readonly<Record<string, () => Promise<void>>> = {
      "a service comes or goes": async () => {
        const name = pick(OTHERS);
        if (present.delete(name)) {
          await overlayLab.remove(name);
          await cleared(name);
        } else {
          present.add(name);
          await overlayLab.serve(name, { networks: [NETWORK], replicas: 2 });
        }
      },
      "the service is scaled": async () => {
        replicas = pick(REPLICAS.filter((count) => count !== replicas));
        await overlayLab.docker(["service", "scale", "--detach", `${WEB}=${replicas}`]);
      },
      "the service is updated": async () => {
        await overlayLab.docker(["service", "update", "--detach", "--force", WEB]);
        await updated();
      },
      "a host is killed": () =>
        loseWorker(
          () => lab.kill("w1"),
          () => lab.boot("w1"),
        ),
      "a link is cut": () =>
        loseWorker(
          () => lab.cut("w1"),
          () => lab.heal("w1"),
        ),
      "an engine is restarted": async () => {
        const { host } = lab.member(pick(["m2", "m3", "w1"]));
        await kill(() => host.stopService("docker"));
        await host.startService("docker");
      },
    };

    await overlayLab.network(NETWORK);
    await overlayLab.serve(WEB, { networks: [NETWORK], endpoint, replicas });
    // No requests are sent to a host that is down.
    const targets = ["m1", "m2", "m3"].map((name) => `${lab.member(name).swarmd.address}:${PORT}`);
    const visitor = overlayLab.sendFromOutside({
      targets,
      parallel: PARALLEL,
      everyMs: REQUEST_EVERY_MS,
      failuresMax: FAILURES_MAX,
    });
    const end = systemClock.monotonic() + MINUTES * 60_000;
    try {
      // Each change happens once before any is repeated.
      let left: string[] = [];
      while (systemClock.monotonic() < end) {
        if (left.length === 0) left = Object.keys(changes);
        const what = pick(left);
        left = left.filter((other) => other !== what);
        const before = visitor.failures.length;
        console.log(`      ${new Date(systemClock.now()).toISOString()} ${what}`);
        await changes[what]?.();
        await whole();
        done++;
        const lost = visitor.failures.slice(before).filter(isLost);
        if (lost.length > 0) console.log(`lost ${lost.length}:\n${summaryOf(lost)}`);
      }
    } finally {
      const { asked, failures } = await visitor.tally();
      const lost = failures.filter(isLost);
      console.log(
        `      ${asked} requests, ${done} changes, ${kills.length} of which killed tasks: ${failures.length} failed, ${lost.length} of them at other times`,
      );
    }
    const { out } = await (await cluster.manager()).swarm("network", "doctor");
    // Past repairs are still listed, as is the finding that engines keep changing those entries.
    assert.doesNotMatch(out, /^ *broken /m, out);
    const lost = visitor.failures.filter(isLost);
    assert.equal(lost.length, 0, summaryOf(lost));
    await overlayLab.remove(WEB, ...present);
    for (const name of [WEB, ...present]) await cleared(name);
    await overlayLab.removeNetwork(NETWORK);
  });
}
