/** A stack remembers whether it is in Compose mode by a label of its services. */
import { containersIn } from "../../contract/api/extra-containers.ts";
import { COMPOSE_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { Mount, Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Api } from "../api.ts";
import { listServices } from "../calls/services.ts";
import type { Stack } from "../compose/load.ts";

const isCompose = ({ Spec }: Service): boolean => Spec.Labels?.[COMPOSE_LABEL] === "true";

export async function composeStacks(api: Api): Promise<ReadonlySet<string>> {
  const services = await listServices(api, { label: [`${COMPOSE_LABEL}=true`] }, false);
  return new Set(services.filter(isCompose).map(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? ""));
}

/** Whether deploying `stack` over its `live` services changes its mode. */
export function changesMode(stack: Stack, live: readonly Service[]): boolean {
  return live.length > 0 && live.some(isCompose) !== (stack.compose !== undefined);
}

function mountsOf(spec: ServiceSpec | undefined): ReadonlyMap<string, Mount> {
  const all = [...containersIn(spec)].flatMap(([name, { TaskTemplate }]) =>
    (TaskTemplate.ContainerSpec?.Mounts ?? []).map(
      (mount) => [`${name} ${mount.Target}`, mount] as const,
    ),
  );
  return new Map(all);
}

/**
 * Refuses a change of mode that was not confirmed. Also refuses to give a service other data at the same place although
 * its file names the same path: after a change of mode, or when a directory around that path has become a volume.
 * @throws SwarmError `failed-precondition`
 */
export function checkMode(
  stack: Stack,
  live: readonly Service[],
  {
    changesMode: isConfirmed,
    prune,
  }: { readonly changesMode?: boolean | undefined; readonly prune?: boolean | undefined },
): void {
  const { name } = stack;
  const isChange = changesMode(stack, live);
  if (isChange && !isConfirmed)
    throw failedPrecondition(
      `stack ${name} is ${stack.compose ? "not " : ""}in Compose mode, so nothing was deployed. ` +
        "Deploy it with swarm up or swarm stack deploy, which ask before they change that",
    );
  if (!isChange && !stack.compose) return;
  const named = new Set(stack.services.map(({ Name }) => Name));
  const left = live.find((one) => isCompose(one) && !named.has(one.Spec.Name));
  if (left && !stack.compose && !prune)
    throw failedPrecondition(
      `service ${left.Spec.Name} would keep stack ${name} in Compose mode: add --prune`,
    );
  for (const spec of stack.services) {
    const before = mountsOf(live.find(({ Spec }) => Spec.Name === spec.Name)?.Spec);
    for (const [place, { Type, Source, VolumeOptions }] of mountsOf(spec)) {
      const old = before.get(place);
      if (!old?.Source || old.ReadOnly || old.Source === Source) continue;
      const isRegrouped = Boolean(VolumeOptions?.Subpath ?? old.VolumeOptions?.Subpath);
      if (isChange ? old.Type !== Type : isRegrouped)
        throw failedPrecondition(
          `service ${spec.Name} would use ${Source} instead of its data in ${old.Source}, so nothing was deployed. ` +
            `Save that data into the project's folder, run swarm stack rm ${name}, and deploy again`,
        );
    }
  }
}
