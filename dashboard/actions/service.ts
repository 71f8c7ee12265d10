import { counted } from "../../lib/counted.ts";
import { MAIN_CONTAINER, withContainer } from "../../contract/api/extra-containers.ts";
import { send, type Requests } from "../../client/api.ts";
import { editService } from "../../client/calls/edit-service.ts";
import { scaled } from "../../contract/views/mode.ts";
import { pinImages } from "../../client/calls/pin-image.ts";
import { readModifyWrite } from "../../client/calls/read-modify-write.ts";
import { differs, returnText, revisionBefore } from "../../contract/views/rollback-target.ts";
import { readService, revisionsIfKept, writeService } from "../../client/calls/services.ts";
import { polls } from "../../client/progress/poll.ts";
import { watchRollouts } from "../../client/progress/rollouts.ts";
import { hostAccessLines } from "../../contract/views/host-access.ts";
import { formatPorts } from "../../client/views/ports.ts";
import { steering, type Steering } from "../../contract/views/rollout.ts";
import { serviceChanges } from "../../contract/views/service-changes.ts";
import { changeText } from "../../contract/views/spec-changes.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { isJob, serviceName } from "../../contract/views/swarm.ts";
import { capitalize } from "../../lib/ago.ts";
import { PROCESS_IMAGE } from "../../contract/api/image.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { changedEntries, changesOf, editable, linesText, pairOf } from "../core/pairs.ts";
import { clockText } from "../core/text.ts";
import { pairFlags, swarmLine, type Action, type ActionWork } from "./action.ts";
import { start } from "./intent.ts";
import { isStopped, startedSpec } from "../../contract/views/stopped.ts";

const UPDATE = "POST /services/:id/update";

/** Edits the spec that the user saw, and shows the manager's warnings. The manager refuses if that has changed. */
export async function edit(
  { ID, Fingerprints }: Service,
  work: ActionWork,
  change: (spec: ServiceSpec) => ServiceSpec | Promise<ServiceSpec>,
): Promise<void> {
  const options = { seen: Fingerprints?.Spec };
  (await editService(work.api, ID, change, work, options)).warnings.forEach(work.onWarning);
}

function stackNote(service: Service): readonly string[] {
  const stack = stackOf(service);
  return stack === ""
    ? []
    : [
        `The editor keeps this in stack ${stack}, but a deployment from your own files may undo it.`,
      ];
}

function replaces(service: Service): string {
  if (isStopped(service.Spec)) return "The service stays stopped.";
  const tasks = counted(service.ServiceStatus?.DesiredTasks ?? 0, "task");
  return isJob(service)
    ? "The job runs again. A run that is in progress is stopped first."
    : `A rolling update replaces ${tasks}.`;
}

export function scale(service: Service): Action {
  const name = serviceName(service);
  const value = String(service.Spec.Mode?.Replicated?.Replicas ?? 1);
  return {
    label: "Scale",
    title: `Scale ${name}`,
    needs: UPDATE,
    fields: [{ name: "replicas", label: "Replicas", kind: "number", value }],
    affects: ["With fewer replicas, the surplus tasks are stopped.", ...stackNote(service)],
    command: (values) => swarmLine("service scale", `${name}=${values("replicas")}`),
    beginsRollout: true,
    run: (values, work) => edit(service, work, (spec) => scaled(spec, Number(values("replicas")))),
  };
}

function changeImage(service: Service, image: string): Action {
  const name = serviceName(service);
  return {
    label: "Change image",
    title: `Change the image of ${name}`,
    needs: UPDATE,
    fields: [{ name: "image", label: "Image", value: image.replace(/@.*/, "") }],
    affects: [replaces(service), ...stackNote(service)],
    command: (values) => swarmLine("service update --image", values("image").trim(), name),
    beginsRollout: true,
    run: (values, work) =>
      edit(service, work, (before) => {
        const spec = withContainer(before, { Image: values("image").trim() });
        return pinImages(work, spec, { before, only: [MAIN_CONTAINER] });
      }),
  };
}

export function editEnvironment(service: Service): Action {
  const name = serviceName(service);
  const before = editable((service.Spec.TaskTemplate.ContainerSpec?.Env ?? []).map(pairOf));
  const field = { label: "Variables", hint: "One KEY=value on each line", isOptional: true };
  return {
    label: "Edit environment",
    title: `Edit the environment of ${name}`,
    needs: UPDATE,
    fields: [{ ...field, name: "env", kind: "lines", value: linesText(before) }],
    affects: [replaces(service), ...stackNote(service)],
    command: (values) =>
      swarmLine("service update", ...pairFlags("env", changesOf(before, values("env"))), name),
    beginsRollout: true,
    run: (values, work) =>
      edit(service, work, (spec) => {
        const { Env = [] } = spec.TaskTemplate.ContainerSpec ?? {};
        return withContainer(spec, { Env: changedEntries(Env, changesOf(before, values("env"))) });
      }),
  };
}

/** Replaces the tasks of a service, or starts a run of a job. */
function restart(service: Service): Action {
  const name = serviceName(service);
  return {
    label: isJob(service) ? "Run it now" : "Restart",
    title: isJob(service) ? `Run ${name}` : `Restart ${name}`,
    needs: UPDATE,
    affects: [replaces(service)],
    command: () => swarmLine("service restart", name),
    beginsRollout: true,
    run: (_, work) =>
      readModifyWrite(async () => {
        const { ID, Version } = await readService(work.api, service.ID);
        const seen = isJob(service) ? service.Fingerprints?.Step : service.Fingerprints?.Spec;
        const query = { version: Version.Index, restart: true, seen };
        await send(work.api, "POST /services/:id/update", { id: ID, query });
      }, work),
  };
}

/** The revision that a rollback restores, and what that changes. */
async function targetLines(
  api: Requests,
  service: Service,
  revision?: number,
): Promise<readonly string[]> {
  const revisions = await revisionsIfKept(api, service.ID);
  const to = revision ?? revisionBefore(service, revisions);
  const { Spec: present, PreviousSpec: previous = present } = service;
  const target = revisions.findLast((one) =>
    to === "previous" ? !differs(one.Spec, previous) : one.Revision === to,
  );
  if (!target && to !== "previous") return [`Revision ${to} is no longer kept.`];
  const by = target?.Person ? ` by ${target.Person}` : "";
  return [
    target
      ? `This restores revision ${target.Revision}, made ${clockText(target.Time)}${by}.`
      : "This restores the previous spec, which is not among the kept revisions.",
    ...serviceChanges(startedSpec(present), target?.Spec ?? previous, new Map()).map(changeText),
  ];
}

/** Restores a revision of a service; by default the same one as `swarm service rollback`. */
export function rollBack(service: Service, revision?: number): Action {
  const name = serviceName(service);
  const to = revision === undefined ? "" : ` to ${revision}`;
  return {
    label: `Roll back${to}`,
    title: `Roll back ${name}${to.replace("to", "to revision")}`,
    needs: UPDATE,
    affects: [
      isStopped(service.Spec)
        ? "The service stays stopped."
        : "Tasks that differ from that revision are replaced.",
    ],
    forecast: (api) => targetLines(api, service, revision),
    command: () => swarmLine(`service rollback${to.replace("to", "--to")}`, name),
    async run(_, work) {
      await readModifyWrite(async () => {
        const now = await readService(work.api, service.ID);
        const rollback = revision ?? revisionBefore(now, await revisionsIfKept(work.api, now.ID));
        const options = { rollback, seen: service.Fingerprints?.Spec };
        (await writeService(work.api, now, now.Spec, options)).forEach(work.onWarning);
      }, work);
      work.onStored();
      for await (const [rollout] of watchRollouts(work, { services: [service.ID] })) {
        if (rollout?.State === "running" || isStopped(service.Spec)) return;
        if (rollout?.State !== "converging")
          throw failedPrecondition(rollout?.Reason ?? `${name} was removed.`);
      }
    },
  };
}

function remove(service: Service): Action {
  const name = serviceName(service);
  const ports = formatPorts(service.Endpoint?.Ports);
  return {
    label: "Remove",
    title: `Remove service ${name}`,
    needs: "DELETE /services/:id",
    isDestructive: true,
    affects: [
      `This stops ${counted(service.ServiceStatus?.RunningTasks ?? 0, "running task")}, and deletes the service's revisions and logs.`,
      ...(ports === "" ? [] : [`These ports are closed: ${ports}.`]),
      "Named volumes stay.",
    ],
    command: () => swarmLine("service rm", name),
    run: (_, { api }) =>
      send(api, "DELETE /services/:id", {
        id: service.ID,
        query: { seen: service.Fingerprints?.Spec },
      }),
    leadsTo: "#/services",
  };
}

/** What continuing, pausing or aborting the update does. */
function steeringLines(service: Service, verb: Steering): readonly string[] {
  const { Spec, PreviousSpec = Spec, UpdateStatus: { Release } = {} } = service;
  if (verb === "pause") return ["No further task is replaced until you continue."];
  if (verb === "abort")
    return [
      "The new tasks are stopped, and the service returns to its previous spec:",
      ...serviceChanges(startedSpec(Spec), PreviousSpec, new Map()).map(changeText),
    ];
  if (Release?.Phase !== "wait" && Release?.Phase !== "pause") return ["More tasks are replaced."];
  return [`This ends the ${Release.Phase} of step ${Release.Step} of ${Release.Steps}.`];
}

export function rolloutActions(service: Service): readonly Action[] {
  const name = serviceName(service);
  const { ID: id, Fingerprints } = service;
  return steering(service).map((verb) => ({
    label: `${capitalize(verb)} the rollout`,
    title: `${capitalize(verb)} the rollout of ${name}`,
    needs: `POST /skep/v1/services/:id/${verb}`,
    affects: steeringLines(service, verb),
    command: () => swarmLine(`service update --${verb}`, name),
    beginsRollout: verb !== "pause",
    run(_, { api }) {
      // `continue` is refused if the rollout has moved to another step since the user saw it. A pause or an abort means
      // the same at every step, so only the spec must be unchanged.
      const seen = verb === "continue" ? Fingerprints?.Step : Fingerprints?.Spec;
      return send(api, `POST /skep/v1/services/:id/${verb}`, { id, query: { seen } });
    },
  }));
}

/** A restart, or a start if the service is stopped. */
export function restartOrStart(service: Service): Action {
  return isStopped(service.Spec) ? start(service) : restart(service);
}

export function serviceActions(service: Service): readonly Action[] {
  const { Image = PROCESS_IMAGE } = service.Spec.TaskTemplate.ContainerSpec ?? {};
  return [
    ...(service.Spec.Mode?.Replicated ? [scale(service)] : []),
    editEnvironment(service),
    ...(service.Spec.Labels?.["skep.runtime"] === "process" ? [] : [changeImage(service, Image)]),
    restartOrStart(service),
    ...(service.PreviousSpec ? [rollBack(service)] : []),
    remove(service),
  ];
}

/**
 * The rollback of a stack. It does only what its dialog has shown: the manager refuses a plan that is no longer
 * current.
 */
export function rollBackStack(name: string): Action {
  const needs = "POST /skep/v1/stacks/:name/rollback";
  let Planned = "";
  return {
    label: "Roll back",
    title: `Roll back stack ${name}`,
    needs,
    isDestructive: true,
    affects: ["The data in volumes stays as it is, so a migration is not undone."],
    async forecast(api) {
      const plan = await send(api, needs, { name, body: {} });
      const missing = plan.Missing.map((why) => `It cannot bring back ${why}.`);
      // A rollback never goes further back than the last one.
      if (plan.Services.length + plan.Removed.length === 0) {
        Planned = "";
        return [`No service of stack ${name} has to change.`, ...missing];
      }
      Planned = plan.ID;
      return [
        returnText(plan),
        ...plan.Services.flatMap(({ Action: kind, Name, Fields, HostAccess, Tasks }) => [
          kind === "create"
            ? `${Name} is created again.`
            : `${Name}: ${Fields.map(changeText).join("; ")}`,
          ...hostAccessLines(HostAccess).map((line) => `${Name} ${line}.`),
          ...(Tasks.Waiting > 0
            ? [`${counted(Tasks.Waiting, "task")} would wait: ${Tasks.Explanation}`]
            : []),
        ]),
        ...plan.Removed.map((service) => `${service} is removed.`),
        ...(plan.Effects ?? []).flatMap(({ Weight, Text }) =>
          Weight === "routine" ? [] : `${Text}.`,
        ),
        ...missing,
      ];
    },
    hasPlan: () => Planned !== "",
    command: () => swarmLine("stack rollback", name),
    async run(_, work) {
      const { api, onWarning } = work;
      if (Planned === "") throw failedPrecondition("Nothing was changed, as no change is planned.");
      const { Warnings, Missing } = await send(api, needs, { name, body: { Planned } });
      Warnings.forEach(onWarning);
      work.onStored();
      let own: number | undefined;
      for await (const stacks of polls(() => send(api, "GET /skep/v1/stacks"), work)) {
        const { Releases = [] } = stacks.find(({ Name }) => Name === name) ?? {};
        own ??= Releases.at(-1)?.Number;
        const { State, Reason } = Releases.find((one) => one.Number === own) ?? {};
        if (State === "done" || State === "stopped") break;
        if (State !== "rolling-out")
          throw failedPrecondition(
            Reason ?? `Stack ${name} was changed or removed before the rollback had ended.`,
          );
      }
      if (Missing.length > 0)
        throw failedPrecondition(
          `Stack ${name} was rolled back without ${Missing.join("; ")}. Deploy the earlier files again to create what is missing.`,
        );
    },
  };
}
