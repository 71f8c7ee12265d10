/** Warns before a deployment takes from a service what it has written to a file of the project. */
import { containersIn } from "../../contract/api/extra-containers.ts";
import { WRITABLE_SECRETS_LABEL } from "../../contract/api/labels.ts";
import { send, type Api } from "../api.ts";
import { listTasks } from "../calls/tasks.ts";
import { changedFiles, originOf, WRITABLE_FILES_DIR } from "../views/changed-files.ts";
import { nodeName, tasksByService } from "../views/swarm.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { TARGETS } from "../../contract/options/files.ts";
import type { Work } from "../work.ts";
import { hasContentOf, withVersions } from "./file-versions.ts";
import { removedBy, type Prepared } from "./prepared.ts";

interface Loss {
  readonly service: Service;
  readonly targets: readonly string[];
}

export function writableIn(spec: ServiceSpec): readonly string[] {
  return [...containersIn(spec).values()].flatMap(({ Labels }) =>
    TARGETS.parse(Labels?.[WRITABLE_SECRETS_LABEL] || "[]"),
  );
}

/** Whether the tasks of `spec` get the node's copy that `service` has at `target`. A copy follows its first content, not its name. */
async function keepsCopy(
  api: Api,
  { service, spec }: { readonly service: Service; readonly spec: ServiceSpec },
  target: string,
  { stack, versions }: Prepared,
): Promise<boolean> {
  if (!writableIn(spec).includes(target)) return false;
  const had = originOf(service.Spec, target);
  if (originOf(withVersions(spec, versions), target) === had) return true;
  const file = stack.secrets.find(({ name }) => name === originOf(spec, target));
  return file !== undefined && !file.isExternal && hasContentOf(api, had, file);
}

export async function warnOfReplacedFiles(work: Work, prepared: Prepared): Promise<void> {
  const next = [
    ...prepared.services.flatMap(({ service, spec }) => (service ? { service, spec } : [])),
    ...removedBy(prepared).map((service) => ({ service, spec: { TaskTemplate: {} } })),
  ];
  const losses: Loss[] = [];
  for (const one of next) {
    const targets: string[] = [];
    for (const target of writableIn(one.service.Spec))
      if (!(await keepsCopy(work.api, one, target, prepared))) targets.push(target);
    if (targets.length > 0) losses.push({ service: one.service, targets });
  }
  await warnOfChanges(work, losses, () => "goes on without those changes");
}

/** Warns before services are removed. The doctor's finding goes with their tasks. */
export async function warnOfLeftFiles(work: Work, services: readonly Service[]): Promise<void> {
  const losses = services
    .map((service) => ({ service, targets: writableIn(service.Spec) }))
    .filter(({ targets }) => targets.length > 0);
  await warnOfChanges(
    work,
    losses,
    (node) => `gets those changes back only if it runs on ${node} again`,
  );
}

async function warnOfChanges(
  { api, onWarning }: Work,
  losses: readonly Loss[],
  outcome: (node: string) => string,
): Promise<void> {
  if (losses.length === 0) return;
  const ids = losses.map(({ service }) => service.ID);
  const tasks = tasksByService(await listTasks(api, { service: ids }));
  const names = new Map((await send(api, "GET /nodes")).map((one) => [one.ID, nodeName(one)]));
  for (const { service, targets } of losses)
    for (const { target, nodeId } of changedFiles(service.Spec, tasks.get(service.ID) ?? []))
      if (targets.includes(target))
        onWarning(
          `Service ${service.Spec.Name} has written to ${target}, and ${outcome(names.get(nodeId) ?? nodeId)}. ` +
            `Node ${names.get(nodeId) ?? nodeId} keeps them in ${WRITABLE_FILES_DIR} of its state directory.`,
        );
}
