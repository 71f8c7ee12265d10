/** The commands of a history of volumes, as requests to the simulated leader. */
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import {
  MountType,
  NodeAvailability,
  RestartPolicyCondition,
  UpdateServiceRequestRollback as Rollback,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { userWork, type SimClient } from "../sim/client.ts";
import { SERVICES, type Request, type ServiceName, type Setup } from "./world.ts";

type Deploy = Extract<Request, { kind: "deploy" }>;

function specOf({ service, version, avoid }: Deploy, { policy, schedule }: Setup): ServiceSpec {
  const { source, replicas } = SERVICES[service];
  const isJob = service === "job";
  const plain = make("ContainerSpec", { image: `${isJob ? "work" : "steady"}:${version}` });
  const container = {
    ...plain,
    mounts: [make("Mount", { type: MountType.VOLUME, source, target: "/data" })],
  };
  // With each version, another container has the volume.
  const containers = [
    { container },
    { container: plain, sidecars: [make("ExtraContainer", { name: "writer", container })] },
    {
      container: plain,
      preStart: [make("ExtraContainer", { name: "pre-start-1", container, perReplica: true })],
    },
  ][(version + Object.keys(SERVICES).indexOf(service)) % 3]!;
  const placement = make("Placement", {
    constraints: avoid === "" ? [] : [`node.id!=${avoid}`],
    stickyVolumes: policy === "sticky",
  });
  const restart = make("RestartPolicy", {
    condition: RestartPolicyCondition.ANY,
    delayNs: { value: 1e9 },
  });
  const backup = {
    cron: "* * * * *",
    keep: 2,
    command: `dump ${service}`,
    stop: schedule === "stop",
  };
  return make("ServiceSpec", {
    annotations: make("Annotations", { name: service }),
    task: make("TaskSpec", { runtime: "container", ...containers, placement, restart }),
    ...(isJob
      ? { mode: "replicatedJob", replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } }
      : { mode: "replicated", replicated: { replicas } }),
    volumeBackup: isJob || schedule === "none" ? null : make("VolumeBackup", backup),
  });
}

/** `node drain --with-data --leave-data`. */
async function moveAll(client: SimClient, node: string): Promise<void> {
  const [answer] = await client.work({
    kind: "planMoves",
    planMoves: make("PlanMovesWork", { node }),
  });
  if (!answer?.plan) throw new SwarmError("unavailable", "the leader has sent no plan");
  for (const { serviceName: service, slot } of answer.plan.moves.flatMap(({ replicas }) =>
    replicas.slice(0, 1),
  ))
    await client.work({
      kind: "move",
      move: make("MoveWork", { service, slot, leaveData: true }),
    });
}

/** Like `swarm`, it tries again if a controller has changed the object meanwhile. */
async function retried(attempt: () => Promise<unknown>): Promise<void> {
  for (;;)
    try {
      await attempt();
      return;
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence")) throw error;
    }
}

function update(
  client: SimClient,
  name: ServiceName,
  change: (spec: ServiceSpec) => ServiceSpec,
  rollback: Rollback = Rollback.NONE,
): Promise<void> {
  const { control, store } = client.manager;
  return retried(() => {
    const { id, meta, spec } = store.view.service.resolve(name);
    const request = { id, version: meta?.version ?? null, spec: spec && change(spec), rollback };
    return control.updateService(make("UpdateServiceRequest", request), client.call);
  });
}

function setAvailability(
  client: SimClient,
  id: string,
  availability: NodeAvailability,
): Promise<void> {
  const { control, store } = client.manager;
  return retried(() => {
    const { meta, spec } = store.view.node.resolve(id);
    const request = {
      id,
      version: meta?.version ?? null,
      spec: spec && { ...spec, availability },
    };
    return control.updateNode({ ...request, force: false }, client.call);
  });
}

/** Sends the requests that `swarm` makes for the command. */
export async function runRequest(
  client: SimClient,
  request: Request,
  setup: Setup,
): Promise<unknown> {
  const { control, store } = client.manager;
  switch (request.kind) {
    case "deploy": {
      const spec = specOf(request, setup);
      const exists = [...store.view.service.named(request.service)].length > 0;
      if (exists) return await update(client, request.service, () => spec);
      return await control.createService({ spec, imported: null }, client.call);
    }
    case "scale": {
      const replicated = { replicas: request.replicas };
      return await update(client, request.service, (spec) => ({
        ...spec,
        mode: "replicated",
        replicated,
      }));
    }
    case "rollback":
      return await update(client, request.service, (spec) => spec, Rollback.PREVIOUS);
    case "stack rm":
      return await control.removeService({ ref: request.service, seen: [] }, client.call);
    case "move":
      return await client.work({ kind: "move", move: make("MoveWork", request) });
    case "drain":
      if (request.withData) await moveAll(client, request.node);
      return await setAvailability(client, request.node, NodeAvailability.DRAIN);
    case "activate":
      return await setAvailability(client, request.node, NodeAvailability.ACTIVE);
    case "node rm":
      return await control.removeNode({ ref: request.node, force: true, seen: "" }, client.call);
    case "recover":
      return await client.work({
        kind: "recover",
        recover: make("RecoverWork", { node: request.node }),
      });
    case "backup":
      return await client.work({
        kind: "backup",
        backup: userWork(request.volume, request.node, { stop: request.stop }),
      });
    case "restore": {
      const restore = userWork(request.volume, request.node, { stop: true, overwrite: true });
      return await client.work({ kind: "restore", restore }, request.archive);
    }
    case "choose": {
      const { volume: name, node, replica, empty } = request;
      const chooseVolume = make("ChooseVolumeWork", {
        volume: { runtime: "", name },
        node,
        empty,
        ...replica,
      });
      return await client.work({ kind: "chooseVolume", chooseVolume });
    }
    case "volume rm":
      return await client.work({
        kind: "removeVolume",
        removeVolume: userWork(request.volume, request.node),
      });
    default:
      return await client.prune(request.all);
  }
}
