/** The ordinary work of a week. None of it may send a notification. */
import assert from "node:assert/strict";
import { send } from "../../../client/api.ts";
import { Departure, NodeState } from "../../../proto/generated.ts";
import { STACK } from "../shapes.ts";
import { MANAGER, type SimNode } from "../sim/node.ts";
import { MINUTE, SECOND, type Week } from "./week.ts";

export type Step = (week: Week) => Promise<void>;

export const WEB = `${STACK}_web`;
export const DB = `${STACK}_db`;

/** The database has one replica, so it is really down while that is replaced. */
const DB_DOWN = new RegExp(`^tasks-missing ${DB}$`);

let releases = 0;

export const nextImage = (quality: string): string => `app:${++releases}-${quality}`;

function deploy(week: Week): Promise<string> {
  const image = nextImage("good");
  const [db] = week.cluster.view.service.named(DB);
  const dbImage =
    db?.spec?.task?.runtime === "container" ? db.spec.task.container.image : "postgres:17";
  const services = {
    db: {
      image: dbImage,
      volumes: ["data:/data"],
      // The simulated leader cannot be lost for good, so the database stays off its node.
      deploy: { placement: { constraints: [`node.hostname!=${MANAGER}`] } },
    },
    web: { image, deploy: { replicas: 3 } },
  };
  const files = { "/shop.json": JSON.stringify({ services, volumes: { data: {} } }) };
  return week.swarm(`stack deploy -d --resolve-image never -c /shop.json ${STACK}`, files);
}

/** Does what `swarm node add` has a new machine do over SSH. */
export async function addMachine(week: Week, role: "worker" | "manager"): Promise<SimNode> {
  const { cluster, random } = week;
  const node = await cluster.add(`n${cluster.nodes.length}`, random.int(MINUTE));
  await isBack(week, node);
  if (role === "manager") await promote(week, node);
  return node;
}

async function promote(week: Week, { id }: SimNode): Promise<void> {
  await week.swarm(`node promote ${id}`);
  const { followers } = week.cluster.raft;
  followers.set(Math.max(1, ...followers.keys()) + 1, id);
}

function isBack(week: Week, { id }: SimNode): Promise<void> {
  const state = (): NodeState | undefined => week.cluster.view.node.get(id)?.status?.state;
  return week.until(`${id} is ready`, () => state() === NodeState.READY);
}

export const begin: Step = async (week) => {
  const body = { Name: "chat", URL: "https://chat.invalid/hook" };
  await send(week.cluster.client().api, "POST /skep/v1/receivers", { body });
  week.notify();
  await week.step("setting up", { shown: /^quorum-at-risk$/ }, async () => {
    for (const node of week.others.slice(0, 2)) await promote(week, node);
    await addMachine(week, "worker");
    await addMachine(week, "worker");
    await deploy(week);
    const create = `service create -d --no-resolve-image`;
    await week.swarm(`${create} --name queue --replicas 2 ${nextImage("good")}`);
    await week.swarm(`${create} --name agent --mode global agent:1`);
    await week.swarm(
      `${create} --name report --mode replicated-job --label 'skep.schedule=0 5 * * *' report:1`,
    );
  });
};

export const release: Step = (week) => week.step("a release", {}, () => deploy(week));

export const databaseUpgrade: Step = (week) =>
  week.step("a new image for the database", { shown: DB_DOWN }, () =>
    week.swarm(`service update -d --no-resolve-image --image postgres:18 ${DB}`),
  );

export const rollback: Step = async (week) => {
  await release(week);
  await week.step("a rollback of the project", {}, () => week.swarm(`stack rollback -d ${STACK}`));
};

export const serviceRollback: Step = (week) =>
  week.step("an update and its rollback", {}, async () => {
    await week.swarm(`service update -d --no-resolve-image --image ${nextImage("good")} queue`);
    await week.converged();
    await week.swarm("service rollback -d queue");
  });

export const scaling: Step = (week) =>
  week.step("scaling and a restart", {}, async () => {
    for (const line of ["scale -d queue=5", "update -d --force queue", "scale -d queue=2"]) {
      await week.swarm(`service ${line}`);
      await week.converged();
    }
  });

/** Does what `swarm node reboot --all` has the machines do over SSH. The simulated leader only restarts. */
export const reboots: Step = async (week) => {
  const { cluster, random } = week;
  for (const node of week.others) {
    // The database is really down while its machine is.
    const database = node === week.nodeOf("db") ? `|^tasks-unscheduled ${DB}$` : "";
    const shown = new RegExp(`^node-away ${node.hostname}$|^tasks-missing ${database}`);
    await week.step(`a reboot of ${node.hostname}`, { shown }, async () => {
      await new Promise<void>((resolve) => node.worker.stop(Departure.SHUTDOWN, resolve));
      await cluster.sleep(30 * SECOND + random.int(2 * MINUTE));
      node.worker.start();
      await isBack(week, node);
    });
  }
  await week.step("a restart of the leader", {}, async () => {
    await cluster.changeLeader(true);
    week.notify();
  });
};

export const drain: Step = (week) =>
  week.step("a drain of the database's node", { shown: DB_DOWN }, async () => {
    const { hostname } = week.nodeOf("db");
    await week.swarm(`node drain --with-data --yes ${hostname}`);
    await week.converged();
    await week.cluster.sleep(5 * MINUTE);
    await week.swarm(`node activate ${hostname}`);
  });

/** The machine keeps its disk, with the copy of the volume that was moved away. */
export const retirement: Step = async (week) => {
  const node = week.nodeOf("db");
  const isManager = week.isManager(node);
  const shown = new RegExp(`^quorum-at-risk$|${DB_DOWN.source}`);
  await week.step(`retiring ${node.hostname}`, { shown }, async () => {
    await addMachine(week, isManager ? "manager" : "worker");
    await week.swarm(`node retire --yes ${node.hostname}`);
    assert.notEqual(week.nodeOf("db"), node);
  });
  await week.step(`${node.hostname} joins again`, {}, () => week.cluster.joinAgain(node));
};

export const restore: Step = (week) =>
  week.step("a backup and its restore", { shown: DB_DOWN }, async () => {
    await week.swarm(`backup create ${STACK}`);
    await week.swarm(`backup restore --yes ${STACK}`);
  });
