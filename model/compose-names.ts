/**
 * The labels and the name that Compose would give the container of a task. They are derived and never stored, so no
 * spec changes for them, and no task is replaced.
 */
import { COMPOSE_LABEL, COMPOSE_PROJECT_LABEL, STACK_LABEL } from "../contract/api/labels.ts";
import type { Annotations, Task, TaskSpec } from "../proto/generated.ts";

interface ComposeService {
  readonly project: string;
  readonly key: string;
}

/**
 * The Compose project and service key of a service. Undefined outside Compose mode, and for one-off services, which
 * belong to no stack.
 */
function composeServiceOf(
  annotations: Annotations | null,
  task: TaskSpec | null,
): ComposeService | undefined {
  const { name = "", labels = {} } = annotations ?? {};
  const project = labels[STACK_LABEL];
  if (labels[COMPOSE_LABEL] !== "true" || !project || !name.startsWith(`${project}_`))
    return undefined;
  const short = name.slice(project.length + 1);
  // Dots in the Compose key become dashes in the service's name. The original key is the last network alias that
  // matches.
  const aliases = task?.networks.flatMap((network) => network.aliases) ?? [];
  return { project, key: aliases.findLast((one) => one.replaceAll(".", "-") === short) ?? short };
}

/** `PROJECT-SERVICE-N` for a slot of a service; empty if Compose would not know it. Tasks without a slot have 1. */
export function composeName(
  annotations: Annotations | null,
  task: TaskSpec | null,
  slot: number,
): string {
  const service = composeServiceOf(annotations, task);
  return service ? `${service.project}-${service.key}-${slot || 1}` : "";
}

/**
 * The labels of the task's main container, or of a sidecar. `config-hash` and `oneoff` are missing on purpose: Compose
 * selects its own containers by them, and would stop and remove these.
 */
export function composeLabels(task: Task, sidecar?: string): Readonly<Record<string, string>> {
  const service = composeServiceOf(task.serviceAnnotations, task.spec);
  if (!service) return {};
  return {
    [COMPOSE_PROJECT_LABEL]: service.project,
    "com.docker.compose.service": sidecar ?? service.key,
    "com.docker.compose.container-number": String(task.slot || 1),
  };
}
