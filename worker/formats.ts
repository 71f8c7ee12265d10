import {
  FIRST_FORMAT,
  jsonFormat,
  TEXT_START_BYTES,
  textFormat,
  type FileFormat,
} from "../lib/file-format.ts";
import { TASK_STORE_FORMAT } from "./agent/task-store.ts";

const json = (path: string): FileFormat => ({
  path,
  newest: FIRST_FORMAT,
  formatOf: jsonFormat,
});

export const WORKER_FORMATS: readonly FileFormat[] = [
  { ...TASK_STORE_FORMAT, path: `tasks/${TASK_STORE_FORMAT.path}` },
  json("managers.json"),
  json("wireguard/key.json"),
  {
    path: "networks",
    newest: FIRST_FORMAT,
    startBytes: TEXT_START_BYTES,
    formatOf: textFormat,
  },
];

export const RUNTIME_FORMATS: readonly FileFormat[] = [
  json("images.json"),
  json("file-volumes/*/volume.json"),
  json("processes/records/*"),
  json("processes/ports/*"),
  json("processes/volumes/*/volume.json"),
];
