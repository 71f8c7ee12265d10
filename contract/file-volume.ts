/**
 * The volumes of mounted files. A node creates one as soon as a task has changed a writable secret. From then on, the services of
 * the stack that mount the file on that node get the volume's content instead of the secret's, whatever its version.
 */
import { tryOr } from "../lib/errno.ts";
import { FILES_OF_LABEL, STACK_LABEL } from "./api/labels.ts";
import { holdsNothing } from "./bind-mount.ts";
import { originalName } from "./local-volume.ts";

/**
 * The label of a container with a JSON object that maps the stems of its writable secrets to their keys, where the two
 * differ (see `WritableFile`).
 */
export const FILE_KEYS_LABEL = "skep.file-keys";

/** The name of a file in a volume of its own. It is always the same, so that the file can be renamed and keep its data. */
export const FILE_SUBPATH = "file";

const SUFFIX = ".skep-file";
const KEY = /^[a-zA-Z0-9][\w.-]{0,127}$/;

type Labels = Readonly<Record<string, string>> | null | undefined;

export interface WritableFile {
  readonly target: string;
  /** The secret's name without its version. */
  readonly stem: string;
  /** What identifies the file within its stack. It differs from `stem` after the file was moved, or its changes were left behind. */
  readonly key: string;
  /** The name of the file's volume. Empty for a file whose changes need not be kept, such as a log. */
  readonly volume: string;
}

/** What a container's spec says about its secrets. */
export interface FileMounts {
  readonly writable: readonly string[];
  readonly secrets: readonly { readonly target: string; readonly name: string }[];
  readonly labels: Labels;
}

/** The stack whose services share their files, or else the service. */
export function fileOwner(service: string, labels: Labels): string {
  return labels?.[STACK_LABEL] ?? labels?.[FILES_OF_LABEL] ?? service;
}

/**
 * A secret's name without its version number. A stack numbers the versions of a secret, and starts again after it was
 * removed, so the number cannot identify a file.
 */
export function secretStem(name: string): string {
  return name.slice(name.lastIndexOf("/") + 1).replace(/\.\d+$/, "");
}

/** The name of a file's volume. Data is found by this name, so the naming scheme must never change. */
export function fileVolumeName(owner: string, key: string): string {
  const name = key.startsWith(`${owner}_`) ? key : `${owner}_${key}`;
  return name.replaceAll(/[^\w.-]/g, "-") + SUFFIX;
}

/**
 * Whether `name` is a file's volume, or a temporary volume with the new data (`NAME.skep-incoming`) or earlier data
 * (`NAME.skep-replaced-TIME`) of one.
 */
export function isFileVolume(name: string): boolean {
  return originalName(name).endsWith(SUFFIX);
}

export function writableFiles(
  owner: string,
  { writable, secrets, labels }: FileMounts,
): readonly WritableFile[] {
  if (writable.length === 0) return [];
  const text = labels?.[FILE_KEYS_LABEL] ?? "{}";
  const keys = new Map(tryOr(() => Object.entries<unknown>(JSON.parse(text)), []));
  return secrets
    .filter(({ target }) => writable.includes(target))
    .map(({ target, name }) => {
      const stem = secretStem(name);
      const given = keys.get(stem);
      const key = typeof given === "string" && KEY.test(given) ? given : stem;
      return { target, stem, key, volume: holdsNothing(target) ? "" : fileVolumeName(owner, key) };
    });
}
