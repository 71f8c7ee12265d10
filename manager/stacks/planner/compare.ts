/** The spec that a service gets, and how it differs from the deployed one. */
import type { Stack } from "../../../compose/load.ts";
import { containersIn } from "../../../contract/api/extra-containers.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { FieldChange } from "../../../contract/api/stack-types.ts";
import { hostAccessChange } from "../../../contract/views/host-access.ts";
import {
  deployedPin,
  imageOf,
  imagesIn,
  registryAuth,
  withImages,
  type Pin,
} from "../../../contract/views/images.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import { nameOf } from "../../../contract/views/storage.ts";
import type { Warn } from "./facts.ts";
import { withVersions } from "./file-versions.ts";
import { foundFor, isImageChanged, unpinned, withTag, type Pins } from "./images.ts";
import type { Prepared, PreparedService } from "./prepared.ts";
import type { Deployment } from "./deployment.ts";

/** The spec to write over `service`: values set by the swarm or by earlier deployments are preserved. */
function specOver(
  { Spec }: Service,
  spec: ServiceSpec,
  keepsImage: (container: string) => boolean,
): ServiceSpec {
  const { Placement } = Spec.TaskTemplate;
  // Compose files cannot set `ForceUpdate`, so the deployed value stays unless `up --force-recreate` has increased it.
  const ForceUpdate = spec.TaskTemplate.ForceUpdate || Spec.TaskTemplate.ForceUpdate;
  const live = containersIn(Spec);
  const kept = withImages(spec, (_, name) =>
    keepsImage(name)
      ? { image: imageOf(live.get(name)), platforms: Placement?.Platforms }
      : undefined,
  );
  return {
    ...kept,
    TaskTemplate: { ...kept.TaskTemplate, ...(ForceUpdate !== undefined && { ForceUpdate }) },
  };
}

/**
 * A service's mode cannot change. So a service that was deployed as replicated stays so, even if the files now imply
 * that it is a job.
 */
export function inDeployedMode(
  spec: ServiceSpec,
  live: Service | undefined,
  { keys }: Stack,
): ServiceSpec {
  if (!live?.Spec.Mode?.Replicated || !keys?.get(spec.Name ?? "")?.isImpliedJob) return spec;
  return {
    ...spec,
    Mode: { Replicated: { Replicas: spec.Mode?.ReplicatedJob?.TotalCompletions } },
  };
}

/**
 * `spec` as the API would store it for a team: with the team label, and without a short network alias that the
 * deployed service was denied because another team has it.
 */
function asStored(
  spec: ServiceSpec,
  { Spec }: Service,
  networkNames: ReadonlyMap<string, string>,
): ServiceSpec {
  const { [TEAM_LABEL]: team = Spec.Labels?.[TEAM_LABEL], ...labels } = spec.Labels ?? {};
  if (!team) return { ...spec, Labels: labels };
  const Networks = spec.TaskTemplate.Networks?.map((network) => {
    const had = Spec.TaskTemplate.Networks?.find(
      ({ Target = "" }) => networkNames.get(Target) === network.Target,
    );
    const isKept = (alias: string): boolean =>
      `${labels[STACK_LABEL]}_${alias}` !== spec.Name || Boolean(had?.Aliases?.includes(alias));
    return had ? { ...network, Aliases: network.Aliases?.filter(isKept) } : network;
  });
  return {
    ...spec,
    Labels: { ...labels, [TEAM_LABEL]: team },
    TaskTemplate: { ...spec.TaskTemplate, Networks },
  };
}

/** The part of a spec whose change replaces containers. Placement and service labels do not. */
function containerPartOf({ TaskTemplate }: ServiceSpec): ServiceSpec {
  const { Placement: _, ...rest } = TaskTemplate;
  return { TaskTemplate: rest };
}

export interface Comparison extends Pick<Prepared, "snapshot" | "versions"> {
  readonly deployment: Deployment;
  readonly pins: Pins;
  /** The deployed specs by name, also of the services that are created again. */
  readonly live: ReadonlyMap<string, ServiceSpec>;
  /** In an edit of the stack's stored files: the services that stay as they are. */
  readonly untouched: ReadonlySet<string> | undefined;
}

/**
 * Resolves the images of `wanted`, and lists its differences from the deployed spec.
 * @param service the deployed service that `wanted` updates, if any
 */
export function compareService(
  onWarning: Warn,
  wanted: ServiceSpec,
  service: Service | undefined,
  { deployment: { resolveImage, logins }, pins, live, snapshot, versions, untouched }: Comparison,
): PreparedService {
  const name = nameOf(wanted);
  const keepsImage = (container: string): boolean => {
    if (resolveImage === "always") return false;
    const [now, next] = [service?.Spec, wanted].map((one) => deployedPin(one, container).image);
    return untouched || now === ""
      ? now === next
      : !isImageChanged(wanted, service?.Spec, container);
  };
  const merged = service ? specOver(service, wanted, keepsImage) : wanted;
  const isAsked = resolveImage !== "never" && ![...containersIn(wanted).keys()].every(keepsImage);
  if (untouched?.has(name) && !isAsked && !registryAuth(imagesIn(merged), logins))
    return { name, spec: wanted, service, changes: [], access: undefined, isUntouched: true };
  const notes: string[] = [];
  const pinOf = (image: string, container: string): Pin | undefined => {
    if (!isAsked || keepsImage(container)) return undefined;
    const { pin, note, warning } = foundFor(pins, image, deployedPin(live.get(name), container));
    if (note) notes.push(note);
    if (warning) onWarning(warning);
    return pin;
  };
  const spec = withTag(
    withImages(untouched && resolveImage === "always" ? unpinned(merged) : merged, pinOf),
  );
  const changesIn = (part: (whole: ServiceSpec) => ServiceSpec): readonly FieldChange[] =>
    service
      ? serviceChanges(
          part(service.Spec),
          part(asStored(withVersions(spec, versions), service, snapshot.NetworkNames)),
          snapshot.NetworkNames,
        )
      : [];
  const changes = changesIn((whole) => whole);
  if (!service || changes.length > 0) for (const note of notes) onWarning(note);
  const replacesTasks = changes.length > 0 && changesIn(containerPartOf).length > 0;
  const access = hostAccessChange(service?.Spec, spec, snapshot.NetworkNames);
  return { name, spec, service, changes, replacesTasks, access, isUntouched: false };
}
