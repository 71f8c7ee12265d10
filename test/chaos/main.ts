import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { SEED } from "../seed.ts";
import { Clients } from "./clients.ts";
import { FAULTS } from "./faults/index.ts";
import { offence } from "./history.ts";
import { Machines, missingForChaos } from "./machines.ts";
import { Nemesis } from "./nemesis.ts";
import { describeFault, planOf, type Plan } from "./plan.ts";
import { remainsOf } from "./remains.ts";
import { Services } from "./services.ts";

const USAGE = `npm run chaos -- [--minutes M] [--seed S] [--only WORD]… [--plan]

A swarm of machines on a network of their own, on which things fail while clients write and check.
  --only   has only those faults happen whose names contain a WORD
  --plan   prints what would happen, and ends`;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    seed: { type: "string" },
    only: { type: "string", multiple: true },
    plan: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

const say = (text: string): void => console.log(text);

/** Counts the checks that pass and fail. */
class Verdicts {
  passed = 0;
  failed = 0;

  /** @param look resolves to a description of the failure, if any */
  async check(what: string, look: () => Promise<string | undefined | void>): Promise<void> {
    let wrong: string | undefined;
    try {
      wrong = (await look()) ?? undefined;
    } catch (error) {
      wrong = messageOf(error);
    }
    if (wrong === undefined) this.passed++;
    else this.failed++;
    say(wrong === undefined ? `ok      ${what}` : `FAILED  ${what}\n${wrong}`);
  }
}

/** Runs a plan on `machines`, and checks the result. */
async function suffer(machines: Machines, plan: Plan, verdicts: Verdicts): Promise<void> {
  const { cluster } = machines;
  const random = new SeededRandom(plan.seed);
  const clients = new Clients(machines, random.split("clients"));
  const services = new Services(cluster, random.split("services"));
  await clients.prepare(plan.durationMs);
  await services.prepare();

  const nemesis = new Nemesis(machines, FAULTS, say);
  const end = new AbortController();
  const others = [clients.run(end.signal), services.run(end.signal), machines.keepUp(end.signal)];
  await verdicts.check("every fault was undone", async () => {
    const unmended = await nemesis.run(plan);
    end.abort();
    return unmended.length > 0 ? unmended.join("\n") : undefined;
  });
  await Promise.all(others);

  await verdicts.check("all nodes are Ready, all managers take part", () =>
    cluster.allReady(plan.managers),
  );
  await verdicts.check("one process runs for each task that is wanted, and no other", () =>
    services.settled(),
  );
  await verdicts.check("no task was stopped, moved or duplicated within its grace period", () =>
    services.undisturbed(nemesis.emptied, nemesis.hasKilledAll),
  );
  await verdicts.check("all managers hold the same", () => machines.agree());
  await verdicts.check("all that was acknowledged is there", () => clients.lost());
  const { answered, calls } = clients.counts;
  await verdicts.check(`${calls} calls, ${answered} answered: linearizable`, async () => {
    await clients.readAll();
    for (const [name, history] of clients.histories) {
      const wrong = await offence(history);
      if (wrong !== undefined) return `${name}:\n${wrong}`;
    }
    return undefined;
  });
  await verdicts.check("no swarmd has ended by itself", () =>
    Promise.resolve(machines.ends.length > 0 ? machines.ends.join("\n") : undefined),
  );
  await verdicts.check("no process of a task is left after its service", () => services.remove());
  await verdicts.check("no kernel has anything left of their networks", () => machines.unwired());
  await verdicts.check("nodes that leave keep nothing of their swarm", async () => {
    const files = await machines.leave();
    return files.length > 0 ? files.join("\n") : undefined;
  });
}

/** Copies the logs to a directory that is kept after the run. */
function keepLogs({ cluster }: Machines): string {
  const kept = fs.mkdtempSync(path.join(os.tmpdir(), "skep-chaos-logs-"));
  for (const { name } of cluster.nodes)
    fs.writeFileSync(path.join(kept, `${name}.log`), cluster.node(name).log(), { mode: 0o600 });
  return kept;
}

async function run(plan: Plan): Promise<boolean> {
  const verdicts = new Verdicts();
  const machines = await Machines.open(plan.managers, plan.workers);
  const { root } = machines.cluster;
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => void machines.close().finally(() => process.exit(130)));
  try {
    await verdicts.check("the run came to its end", () => suffer(machines, plan, verdicts));
  } finally {
    if (verdicts.failed > 0) say(`the logs of all machines are in ${keepLogs(machines)}`);
    await machines.close();
  }
  await verdicts.check("nothing is left on this machine", () => {
    const remains = remainsOf(root, machines.lan.switch.slice(0, -2));
    return Promise.resolve(remains.length > 0 ? remains.join("\n") : undefined);
  });
  if (verdicts.failed > 0) say(`seed ${plan.seed}`);
  say(`${verdicts.passed} passed, ${verdicts.failed} failed`);
  return verdicts.failed === 0;
}

const minutes = Number(values.minutes);
const chosen = FAULTS.filter(
  ({ name }) => values.only?.some((word) => name.includes(word)) ?? true,
);
if (values.help || !(minutes > 0) || chosen.length === 0) {
  say(USAGE);
  process.exitCode = values.help ? 0 : 1;
} else {
  const plan = planOf(values.seed ?? String(SEED), minutes, chosen);
  say(`seed ${plan.seed}: ${plan.managers} managers, ${plan.workers} workers, ${minutes} min`);
  for (const fault of plan.faults) say(describeFault(fault));
  const missing = missingForChaos();
  if (values.plan) process.exitCode = 0;
  else if (missing !== "") {
    say(missing);
    process.exitCode = 1;
  } else {
    say("");
    process.exitCode = (await run(plan)) ? 0 : 1;
  }
}
