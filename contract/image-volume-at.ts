import { createHash } from "node:crypto";
import { imageVolumeName } from "./image-volume.ts";

/** How much of a container's name and path a volume's name shows. The digest tells the rest apart. */
const SHOWN_CHARS = 40;
const DIGEST_CHARS = 8;

/** The volume of `OWNER.SLOT` for the path that an image declares. `container` is empty for the main one. */
export function imageVolumeAt(replica: string, container: string, target: string): string {
  const shown = `${container}${target}`.replaceAll(/\W+/g, "-").slice(-SHOWN_CHARS);
  const digest = createHash("sha256").update(`${container}:${target}`).digest("hex");
  return imageVolumeName(replica, `${shown.replace(/^-/, "")}-${digest.slice(0, DIGEST_CHARS)}`);
}
