/** How a sidecar or an init step differs from the main container of its task. */
import { posix } from "node:path";
import type { ContainerCreateOptions, ContainerInspectInfo, MountSettings } from "dockerode";
import { CONTAINER_LABEL } from "../../../contract/api/extra-containers.ts";
import { isAnonymousName } from "../../../contract/local-volume.ts";
import { composeLabels } from "../../../model/compose-names.ts";
import { stepContainer } from "../../../model/containers.ts";
import { registryAuthFor } from "../../../model/registry-logins.ts";
import { make } from "../../../proto/codec.ts";
import type { ExtraContainer, Task } from "../../../proto/generated.ts";
import { containerSpec } from "./container-config.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";

type MainContainer = Pick<ContainerInspectInfo, "Id" | "Mounts">;

/** `task` with `extra` as its only container. An init step has the task's networks and resources, a sidecar has not. */
export function taskOfExtra(task: Task, extra: ExtraContainer): Task {
  const main = containerSpec(task);
  const isStep = extra.perReplica;
  const own = isStep ? stepContainer(main, extra) : (extra.container ?? make("ContainerSpec"));
  const labels = { ...task.annotations?.labels, [CONTAINER_LABEL]: extra.name };
  return {
    ...task,
    ...(!isStep && { networks: [], nativeNetworks: [], assignedGenericResources: [] }),
    annotations: make("Annotations", { ...task.annotations, labels }),
    spec: make("TaskSpec", {
      runtime: "container",
      container: {
        ...own,
        labels: { ...(!isStep && composeLabels(task, extra.name)), ...own.labels },
        registryAuth: registryAuthFor(own.image, main),
      },
      dataTargets: task.spec?.dataTargets ?? [],
      restart: task.spec?.restart ?? null,
      resources: isStep ? (task.spec?.resources ?? null) : extra.resources,
      networks: isStep ? (task.spec?.networks ?? []) : [],
    }),
    logDriver: extra.logDriver ?? task.logDriver ?? task.spec?.logDriver ?? null,
    endpoint: null,
    status: null,
    traceparent: "",
  };
}

/** The names of a container's anonymous volumes and of those that are kept in their place, by their targets. */
export function anonymousVolumes({ Mounts }: MainContainer): Map<string, string> {
  const anonymous = Mounts.filter(({ Name = "" }) => isAnonymousName(Name) || isImageVolume(Name));
  return new Map(anonymous.map(({ Name = "", Destination }) => [Destination, Name]));
}

/**
 * `options` with the anonymous volumes of `main` in place of new ones at the same targets. An init step also gets those
 * that the main container's image declares, and a sidecar joins its network namespace.
 */
export function joinedTo(
  main: MainContainer,
  options: ContainerCreateOptions,
  { perReplica: isStep, noVolumes }: ExtraContainer,
): ContainerCreateOptions {
  const unused = anonymousVolumes(main);
  const Mounts = (options.HostConfig?.Mounts ?? []).map((mount): MountSettings => {
    const target = posix.resolve("/", mount.Target);
    const Source = mount.Type === "volume" && mount.Source === "" && unused.get(target);
    unused.delete(target);
    return Source ? { ...mount, Source } : mount;
  });
  if (isStep && !noVolumes)
    for (const [Target, Source] of unused) Mounts.push({ Type: "volume", Source, Target });
  const network = !isStep && { NetworkMode: `container:${main.Id}` };
  return { ...options, HostConfig: { ...options.HostConfig, Mounts, ...network } };
}
