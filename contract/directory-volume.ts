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
