/** A volume keeps the driver and options that it was created with. This decides what happens when a task asks for others. */
import { isDeepStrictEqual } from "node:util";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { expand, type TemplateScope } from "../../model/template.ts";
import { MountType, type Mount, type Task } from "../../proto/generated.ts";

type Texts = Readonly<Record<string, string>>;

export interface VolumeSettings {
  readonly driver: string;
  readonly options: Texts;
  readonly labels: Texts;
}

export interface WantedVolume extends VolumeSettings {
  readonly name: string;
}

export function expandAll(values: Texts, scope: TemplateScope): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, expand(value, scope)]),
  );
}

export function wantedVolumes(
  mounts: readonly Mount[],
  scope: TemplateScope,
): readonly WantedVolume[] {
  return mounts
    .filter(({ type, source }) => type === MountType.VOLUME && source !== "")
    .map(({ source, volume }) => ({
      name: expand(source, scope),
      driver: volume?.driver?.name || "local",
      options: expandAll(volume?.driver?.options ?? {}, scope),
      labels: expandAll(volume?.labels ?? {}, scope),
    }));
}

function isPlain({ driver, options }: VolumeSettings): boolean {
  return driver === "local" && Object.keys(options).length === 0;
}

/** A mount without driver or options accepts the volume as it is, unless both come from a stack file. */
export function isOutdated(existing: VolumeSettings, wanted: VolumeSettings): boolean {
  if (isPlain(wanted))
    return STACK_LABEL in wanted.labels && STACK_LABEL in existing.labels && !isPlain(existing);
  const [has, wants] = [existing, wanted].map(({ driver }) => driver.replace(/:latest$/, ""));
  if (has !== wants) return true;
  // A plugin may report its options in another form, or not at all.
  return has === "local" && !isDeepStrictEqual({ ...existing.options }, { ...wanted.options });
}

/**
 * Whether an outdated volume may be recreated for `task`. That must not delete data, so the volume must only refer to a
 * device, or be `isEmpty`. A task that merely replaces a failed or moved one keeps the volume that has worked so far.
 */
export function mayRecreate(
  { origin }: Task,
  existing: VolumeSettings & { readonly isEmpty: boolean },
  wanted: VolumeSettings,
): boolean {
  const isDeployed = !origin || (origin.updateStartedAtMs > 0 && origin.restarts === 0);
  if (!isDeployed || existing.driver !== "local" || isPlain(wanted)) return false;
  return Boolean(existing.options["device"]) || existing.isEmpty;
}
