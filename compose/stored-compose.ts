/**
 * The Compose files that a stack was deployed from, as JSON in the record that the managers keep of the stack. This is
 * a stored format.
 */
import type { KeptFile } from "../contract/api/stack-types.ts";
import type { StackInputs } from "./inputs.ts";
import type { Stack } from "./load.ts";

/** The versions of a stack's secrets and configs, by kind and name. */
export type VersionNames = Readonly<Record<string, string>>;

export interface StoredCompose {
  readonly Format: number;
  readonly Files: readonly KeptFile[];
  readonly Inputs?: StackInputs | undefined;
  /** Absent if the stack has no files of secrets or configs, or their versions were not recorded. */
  readonly Versions?: VersionNames;
}

/**
 * Format 1 has no inputs, and format 2 has. Format 3 is for Compose mode, and format 4 also records the project's
 * directories, so that its files are more than plain read-only copies. A version of Skep that ignored one of these
 * differences would deploy something else.
 */
function formatOf(inputs: StackInputs | undefined): number {
  if (!inputs) return 1;
  if (!inputs.Paths) return 2;
  return Object.values(inputs.Paths).some((path) => path?.Directories) ? 4 : 3;
}

/** Empty for files that are not stored. */
export function storedComposeText(
  { files, inputs: Inputs }: Stack,
  Versions: VersionNames,
): string {
  if (files.length === 0) return "";
  const Files = files.map(({ path, bytes }): KeptFile => {
    return { Path: path, Data: Buffer.from(bytes).toString("base64") };
  });
  const stored: StoredCompose = {
    Format: formatOf(Inputs),
    Files,
    Inputs,
    ...(Object.keys(Versions).length > 0 && { Versions }),
  };
  return JSON.stringify(stored);
}

/** The value of a JSON text; null if it is none. */
export function readJson<T>(text: string): T | null {
  try {
    return JSON.parse(text) as T | null;
  } catch {
    return null;
  }
}

/** Undefined if the text is damaged, or has a newer format. */
export function parseStoredCompose(text: string): StoredCompose | undefined {
  const stored = readJson<StoredCompose>(text);
  return stored && stored.Format === formatOf(stored.Inputs) && Array.isArray(stored.Files)
    ? stored
    : undefined;
}
