import { join } from "node:path";
import { replaceFileSync } from "../../lib/durable-file.ts";
import type { Logger } from "../../lib/log.ts";
import type { MarkStore, SavedMarks } from "./driver/peer-progress-record.ts";
import { readJsonFile } from "./json-file.ts";

const NAME = "marks.json";

/**
 * Stores in `directory` the marks of the other managers: the term and committed index that each is known to have had,
 * which reveal a rolled-back disk. They are only evidence, so they are not synced, and a full or damaged disk does not
 * stop the member.
 */
export function marksFile(directory: string, log: Logger): MarkStore {
  return {
    load() {
      try {
        const saved = readJsonFile(directory, NAME) as { readonly marks: SavedMarks } | undefined;
        return new Map(saved?.marks);
      } catch {
        // A power failure can leave the file empty.
        return new Map();
      }
    },
    save(marks) {
      try {
        replaceFileSync(join(directory, NAME), JSON.stringify({ marks }), { flush: false });
      } catch (error) {
        log.debug({ err: error }, "the marks of the other managers were not saved");
      }
    },
  };
}
