/** The names under which Compose mode keeps the volumes that only an image declares. */
import { COMPOSE_LABEL, FORMER_NAME_LABEL, STACK_LABEL } from "./api/labels.ts";

/** On such a volume: the path at which the image declares it. */
export const IMAGE_PATH_LABEL = "skep.image-volume";

/** `OWNER.SLOT.PLACE.skep-image`, where only the owner may contain dots. */
const NAME = /^((.+)\.\d+)\.[\w-]+\.skep-image$/;

/** The name that a service's image volumes begin with; empty outside Compose mode. */
export function imageVolumeOwner(
  service: string,
  labels: Readonly<Record<string, string>> | null | undefined,
): string {
  if (labels?.[COMPOSE_LABEL] !== "true") return "";
  const { [STACK_LABEL]: stack, [FORMER_NAME_LABEL]: former = "" } = labels;
  // The job of an init step belongs to no stack, and has a new name for each run.
  if (!stack) return "";
  return former.startsWith(`${stack}_`) && /^[\w.-]+$/.test(former) ? former : service;
}

/** Data is found by this name, so it must never change. `replica` is `OWNER.SLOT`. */
export function imageVolumeName(replica: string, place: string): string {
  return `${replica}.${place}.skep-image`;
}

/** The owner in the name of an image volume; empty for any other volume. */
export function ownerInName(name: string): string {
  return NAME.exec(name)?.[2] ?? "";
}

/** `OWNER.SLOT` in the name of an image volume; empty for any other volume. */
export function replicaInName(name: string): string {
  return NAME.exec(name)?.[1] ?? "";
}

export function isImageVolume(name: string): boolean {
  return NAME.test(name);
}
