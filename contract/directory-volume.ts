import type { CopiedDirectory } from "./api/stack-types.ts";
import { digestOf } from "./name-digest.ts";

/** The volume for a directory of a project. Data is found by this name, so it depends on nothing but the path, and two paths never share one. */
export function volumeNameOf(stack: string, path: string): string {
  const plain = path.replaceAll("/", ".");
  if (/^[\w/-]*$/.test(path)) return `${stack}_dir${plain && `.${plain}`}`;
  return `${stack}_dir-${digestOf(path)}.${plain.replaceAll(/[^\w.-]/g, "-")}`;
}

/** Whether the volume stands for a directory of the stack's project. */
export function isDirectoryVolume(stack: string, volume: string): boolean {
  return volume.startsWith(`${stack}_dir`) && /^([.-]|$)/.test(volume.slice(`${stack}_dir`.length));
}

/** The planner's note on a directory whose volume exists. A client that has more to say finds it by this text, and replaces it. */
export function notCopiedNote({ Path, Volume }: Pick<CopiedDirectory, "Path" | "Volume">): string {
  return `${Path} is not copied again: its data is in the volume ${Volume}`;
}
