/** The planted faults. Each must be in the chat within a minute, and its notice must end when its advice is followed. */
import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import type { SimNode } from "../sim/node.ts";
import { HOUR, MINUTE, type Week } from "./week.ts";
import { addMachine, DB, nextImage, WEB, type Step } from "./work.ts";

const UPDATE = "service update -d --no-resolve-image --image";

const oneOf = (...patterns: readonly string[]): RegExp => new RegExp(`^(?:${patterns.join("|")})$`);

/** A machine of that role without the database. */
function bystander(week: Week, role: "worker" | "manager"): SimNode {
  const fitting = week.others.filter(
    (one) => week.isManager(one) === (role === "manager") && one !== week.nodeOf("db"),
  );
  return fitting[week.random.int(fitting.length)]!;
}

function powerOff(week: Week, { worker }: SimNode): number {
  worker.crash(true);
  return week.nowMs;
}

export const crashingRelease: Step = (week) =>
  week.step(
    "FAULT: a release that crashes",
    {
      sent: oneOf(`update-paused ${WEB}`),
      shown: oneOf(`tasks-(missing|failing) ${WEB}`),
    },
    async () => {
      await week.swarm(`${UPDATE} ${nextImage("crashes")} ${WEB}`);
      const { Next } = await week.alarm(`update-paused ${WEB}`, await week.crashOf("web"));
      await week.follow(Next);
    },
  );

export const missingImage: Step = (week) =>
  week.step(
    "FAULT: a release without its image",
    { sent: oneOf("update-paused queue"), shown: oneOf("tasks-missing queue") },
    async () => {
      await week.swarm(`${UPDATE} ${nextImage("missing")} queue`);
      await week.follow((await week.alarm("update-paused queue", week.nowMs)).Next);
    },
  );

/** The simulation has no logs, so the advice to read them is only compared. The next update must not raise the alarm again. */
export const lateCrash: Step = async (week) => {
  const shown = oneOf("tasks-missing queue");
  const sent = oneOf("tasks-failing queue");
  await week.step("FAULT: a release that crashes after its update", { sent, shown }, async () => {
    await week.swarm(`${UPDATE} ${nextImage("late")} queue`);
    const { Next } = await week.alarm("tasks-failing queue", await week.crashOf("queue"));
    assert.equal(Next, "swarm logs --tail 20 queue");
    await week.swarm("service rollback -d queue");
  });
  await week.step("an update soon after", { shown }, () =>
    week.swarm(`${UPDATE} ${nextImage("good")} queue`),
  );
};

export const unplaceable: Step = (week) =>
  week.step(
    "FAULT: a task that fits no node",
    { sent: oneOf("tasks-unscheduled search") },
    async () => {
      await week.swarm(
        "service create -d --no-resolve-image --name search --constraint node.labels.disk==ssd search:1",
      );
      const { Next } = await week.alarm("tasks-unscheduled search", week.nowMs);
      const answer = await week.follow(Next);
      await week.follow(/swarm node update [^)]*/.exec(answer)?.[0] ?? answer);
      await week.converged();
      await week.swarm("service rm search");
    },
  );

/** The node's own check of its disk is not simulated, only its report. */
export const fullDisk: Step = (week) => {
  const { hostname, worker } = bystander(week, "worker");
  return week.step("FAULT: a full disk", { sent: oneOf(`disk-full ${hostname}`) }, async () => {
    const subject = "/var/lib/docker";
    worker.report([make("NodeCondition", { type: "Disk", reason: "disk-full", subject })]);
    const { Next } = await week.alarm(`disk-full ${hostname}`, week.nowMs);
    assert.ok(Next.startsWith(`on ${hostname}: du -xh --max-depth=2 ${subject} `), Next);
    worker.report([]);
  });
};

export const failingBackup: Step = async (week) => {
  await week.idleUntil(2);
  const key = `volume-backup-failed ${DB}`;
  const sent = oneOf(`volume-backup-(failed|warning|overdue) ${DB}`);
  await week.step("FAULT: no room for the nightly backup", { sent }, async () => {
    for (const { disk } of week.cluster.nodes) disk.fillers++;
    week.skipToHour();
    const { Evidence, Next } = await week.alarm(key, week.nowMs);
    assert.match(Evidence, /Free some space/);
    // Otherwise the next attempt would succeed without the advice.
    await week.until(
      "the backup is given up",
      async () => (await week.operations()) === 0,
      4 * HOUR,
    );
    for (const { disk } of week.cluster.nodes) disk.fillers--;
    await week.follow(Next);
  });
  await week.swarm("update --backup-schedule default");
};

const whileAway = (...more: readonly string[]): RegExp =>
  oneOf("(task-on-down-node|tasks-missing) .*", ...more);

export const powerCut: Step = (week) => {
  const node = bystander(week, "worker");
  const key = `node-away ${node.hostname}`;
  return week.step("FAULT: a power cut", { sent: oneOf(key), shown: whileAway() }, async () => {
    const { Next } = await week.alarm(key, powerOff(week, node));
    assert.match(Next, /^start the machine and its swarmd/);
    await week.cluster.sleep(4 * MINUTE);
    node.worker.start();
  });
};

export const lostWorker: Step = (week) => {
  const node = bystander(week, "worker");
  const key = `node-away ${node.hostname}`;
  return week.step("FAULT: a lost worker", { sent: oneOf(key), shown: whileAway() }, async () => {
    await week.follow((await week.alarm(key, powerOff(week, node))).Next);
    await addMachine(week, "worker");
  });
};

export const lostManager: Step = (week) => {
  const node = bystander(week, "manager");
  const sent = oneOf(`(node-away|manager-unreachable) ${node.hostname}`, "quorum-at-risk");
  return week.step("FAULT: a lost manager", { sent, shown: whileAway() }, async () => {
    const sinceMs = powerOff(week, node);
    await week.alarm("quorum-at-risk", sinceMs);
    await week.follow((await week.alarm(`node-away ${node.hostname}`, sinceMs)).Next);
    assert.equal((await week.warning("quorum-at-risk")).Next, "swarm node add --role manager HOST");
    await addMachine(week, "manager");
  });
};

export const lostDatabase: Step = (week) => {
  const node = week.nodeOf("db");
  const role = week.isManager(node) ? "manager" : "worker";
  const away = `node-away ${node.hostname}`;
  const sent = oneOf(
    `(node-away|manager-unreachable) ${node.hostname}`,
    `(task-on-down-node|tasks-unscheduled|volumes-left-behind) ${DB}`,
    "quorum-at-risk",
  );
  return week.step(
    "FAULT: the database's machine is lost",
    { sent, shown: whileAway() },
    async () => {
      const { Next } = await week.alarm(away, powerOff(week, node));
      await week.follow(Next);
      // What was written after the backup is lost, and only the operator may say so.
      const { Evidence } = await week.warning("volumes-left-behind");
      await week.follow(Evidence.slice(Evidence.indexOf("This gives that data up")));
      await week.follow((await week.warning("node-away")).Next);
      await addMachine(week, role);
    },
  );
};
