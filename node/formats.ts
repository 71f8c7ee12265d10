import {
  FIRST_FORMAT,
  jsonFormat,
  TEXT_START_BYTES,
  textFormat,
  type FileFormat,
} from "../lib/file-format.ts";
import { SEALED_KEY_FORMAT } from "../ca/sealed-key.ts";
import { CHANGE_FORMATS } from "../manager/changes/line.ts";
import { RAFT_FORMATS } from "../raft/shell/formats.ts";
import { RUNTIME_FORMATS, WORKER_FORMATS } from "../worker/formats.ts";

const below = (directory: string, formats: readonly FileFormat[]): readonly FileFormat[] =>
  formats.map((format) => ({ ...format, path: `${directory}/${format.path}` }));

/** Every file of a state directory whose format this program defines. */
export const STATE_FORMATS: readonly FileFormat[] = [
  { path: "node.json", newest: FIRST_FORMAT, formatOf: jsonFormat },
  { path: "notifications.json", newest: FIRST_FORMAT, formatOf: jsonFormat },
  // PEM parsers skip the text before the first block.
  {
    path: "certificates/*",
    newest: SEALED_KEY_FORMAT,
    startBytes: TEXT_START_BYTES,
    formatOf: textFormat,
  },
  ...below("changes", CHANGE_FORMATS),
  ...below("raft", RAFT_FORMATS),
  ...below("worker", WORKER_FORMATS),
  ...below("runtime", RUNTIME_FORMATS),
];
