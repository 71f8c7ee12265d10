import {
  FIRST_FORMAT,
  TEXT_START_BYTES,
  textFormat,
  type FileFormat,
} from "../../lib/file-format.ts";
import { sha256Hex } from "../../lib/sha256.ts";
import { make } from "../../proto/codec.ts";
import type { Asker, RecordedChange } from "../../proto/generated.ts";

export const FILE_HEAD = `skep changes ${FIRST_FORMAT}\n`;

export const CHANGE_FORMATS: readonly FileFormat[] = [
  { path: "*", newest: FIRST_FORMAT, startBytes: TEXT_START_BYTES, formatOf: textFormat },
];

/** The action of a placeholder line for missing changes. */
export const MISSING = "missing";

/** A line of the record: the changes of one transaction, and the hashes that link it to its neighbours. */
export interface Line {
  readonly text: string;
  readonly version: number;
  /** At least one. */
  readonly changes: readonly RecordedChange[];
  /** Hash of the previous line in this manager's record. */
  readonly before: string;
  /** The hash that the next line refers to. */
  readonly hash: string;
}

interface Written {
  readonly before: string;
  readonly version: number;
  readonly time?: string;
  readonly askedBy?: Asker | null;
  readonly changes?: readonly Partial<RecordedChange>[];
  /** Only in a placeholder line: the hash of the last missing line. */
  readonly missing?: string;
}

/** Creates the line for a transaction's changes; `before` is the hash of the previous line. */
export function lineOf(
  changes: readonly [RecordedChange, ...RecordedChange[]],
  before: string,
): Line {
  const [{ version, timeMs, askedBy }] = changes;
  const written: Written = {
    before,
    version,
    time: new Date(timeMs).toISOString(),
    askedBy,
    changes: changes.map(({ action, kind, id, name, fields, team }) => ({
      action,
      kind,
      id,
      name,
      fields,
      ...(team && { team }),
    })),
  };
  const text = JSON.stringify(written);
  return { text, version, changes, before, hash: sha256Hex(text) };
}

/**
 * Creates a placeholder for all missing changes after the line `before` up to `version`. It takes over `hash`, the hash
 * of the last missing line, so that later lines are the same as on other managers.
 */
export function missingLine(version: number, before: string, hash: string): Line {
  const written: Written = { before, version, missing: hash };
  const changes = [make("RecordedChange", { version, action: MISSING })];
  return { text: JSON.stringify(written), version, changes, before, hash };
}

export function parseLine(text: string): Line | undefined {
  let written: Partial<Written>;
  try {
    written = JSON.parse(text) as Partial<Written>;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
  const { before, version, time = "", askedBy = null, changes = [], missing } = written;
  if (typeof before !== "string" || typeof version !== "number") return undefined;
  if (missing !== undefined) return { ...missingLine(version, before, missing), text };
  const common = { version, timeMs: Date.parse(time), askedBy };
  const read = changes.map((change) => make("RecordedChange", { ...common, ...change }));
  return { text, version, changes: read, before, hash: sha256Hex(text) };
}
