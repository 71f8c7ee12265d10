/** `swarm run`: one task created from a service's spec, which lives as long as its client is connected. */
import { SHARES_DATA_LABEL } from "../../contract/api/labels.ts";
import { newId } from "../../lib/ids.ts";
import { plainEndpoint } from "../../model/endpoint.ts";
import { labelOf, withLabel } from "../../model/owner.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type ExecAsk,
  type Service,
  type RunAsk,
  type ServiceSpec,
  type Task,
} from "../../proto/generated.ts";
import { chargeQuota } from "../store/quota.ts";
import { checkServiceWrites } from "../store/service-guards.ts";
import type { Transaction } from "../store/transaction.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { withVolumesOf, accessOfRun } from "./run-volumes.ts";
import { oneOffSpec, untilPlaced, untilTask } from "../node-work/one-off-service.ts";

/** A line that names the sidecars that have failed beside the command; empty if none has. */
export function sidecarWarning(task: Task | undefined): string {
  const failed = (task?.status?.container?.extras ?? [])
    .filter(({ state, restarts }) => state === TaskState.FAILED || restarts > 0)
    .map(({ name }) => name);
  if (failed.length === 0) return "";
  return `Warning: sidecar ${failed.join(", ")} failed. Sidecars get no volumes in swarm run; to use the running ones: swarm service exec\n`;
}

/** Adds the one-off service for a run of `original` to the transaction. */
export function createOneOff(
  tx: Transaction,
  own: Pick<Service, "id" | "volumeAccess"> & { readonly spec: ServiceSpec },
  original: Service,
  { store, caller }: Pick<DataModules, "store"> & Pick<Call, "caller">,
): void {
  const spec = withLabel(own.spec, SHARES_DATA_LABEL, labelOf(original.spec, SHARES_DATA_LABEL));
  const { task } = spec;
  const isOperators = caller.rank && task?.runtime === "process";
  const confinedUsers = isOperators ? [task.process.user] : original.confinedUsers;
  const fields = {
    ...own,
    spec,
    confinedUsers,
    specVersion: { index: store.version },
    isOneOff: true,
  };
  chargeQuota(tx, spec, null);
  tx.create("service", make("Service", { ...fields, endpoint: plainEndpoint(spec) }));
  checkServiceWrites(tx);
}

/** Waits until the task of a one-off service is ready for its client. Its command has not started yet. */
export async function untilReady(
  modules: DataModules,
  serviceId: string,
  signal: AbortSignal,
): Promise<Task> {
  await untilPlaced(modules, serviceId, signal);
  const isProcess = modules.store.view.service.get(serviceId)?.spec?.task?.runtime === "process";
  const state = isProcess ? TaskState.RUNNING : TaskState.STARTING;
  return untilTask(modules, { serviceId, state }, signal);
}

/** Starts the command of a one-off task, and passes its input and output until it ends. The text of `warningAtExit` comes last. */
export async function connect(
  task: Task,
  ask: ExecAsk,
  { nodes }: DataModules,
  client: Client,
  warningAtExit: () => string | Promise<string>,
): Promise<void> {
  const kind =
    task.spec?.runtime === "process"
      ? ({ kind: "exec", exec: ask } as const)
      : ({ kind: "attach", attach: ask } as const);
  const request = { ...kind, taskIds: [task.id] };
  for await (const output of nodes.ask(task.nodeId, request, client.signal, client.inputs)) {
    const warning = output.kind === "exit" ? await warningAtExit() : "";
    if (warning) await client.send({ kind: "stderr", stderr: Buffer.from(warning) });
    await client.send(output);
  }
}

/** Creates the task and connects the client to its command. The task is removed when the lease ends. */
export async function runOnce(
  run: RunAsk,
  modules: DataModules,
  client: Client & Call,
): Promise<void> {
  const { store, random, leases } = modules;
  const { signal, caller } = client;
  const slot = run.volumesOfSlot;
  const id = newId(random);
  using _ = leases.take(id, "the service");
  await store.update(
    (tx) => {
      const service = tx.view.service.resolve(run.service);
      const plain = oneOffSpec(service.spec ?? make("ServiceSpec"), id, run);
      const task =
        plain.task && slot > 0 ? withVolumesOf(plain.task, service, slot, tx.view) : plain.task;
      const volumeAccess = slot > 0 ? accessOfRun(service, task) : null;
      createOneOff(tx, { id, spec: { ...plain, task }, volumeAccess }, service, { store, caller });
    },
    client,
    true,
  );
  const task = await untilReady(modules, id, signal);
  await connect(task, run.exec ?? make("ExecAsk"), modules, client, () =>
    sidecarWarning(store.view.task.get(task.id)),
  );
}
