/** The names under which nodes keep anonymous volumes: those that an image declares, and mounts without a source. */
import { FILES_OF_LABEL, FORMER_NAME_LABEL, STACK_LABEL } from "./api/labels.ts";
import { PROXY_NAME } from "./proxy-name.ts";

/** The label of an image's volume with the path at which the image declares it. */
export const IMAGE_PATH_LABEL = "skep.image-volume";

/** `OWNER.SLOT.PLACE.skep-image`, where only the owner may contain dots. */
const NAME = /^((.+)\.\d+)\.[\w-]+\.skep-image$/;

/**
 * The name that a service's image volumes begin with; empty if it keeps none. A one-off run has no successor, and the proxy
 * gets its state from the managers.
 */
export function imageVolumeOwner(
  service: string,
  labels: Readonly<Record<string, string>> | null | undefined,
): string {
  if (service === PROXY_NAME || labels?.[FILES_OF_LABEL] !== undefined) return "";
  const { [STACK_LABEL]: stack, [FORMER_NAME_LABEL]: former = "" } = labels ?? {};
  if (!stack) return service;
  return former.startsWith(`${stack}_`) && /^[\w.-]+$/.test(former) ? former : service;
}

/**
 * The name of an image's volume. Data is found by it, so the naming scheme must never change. `replica` is
 * `OWNER.SLOT`.
 */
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
