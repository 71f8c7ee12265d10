import { gunzipSync } from "node:zlib";
import { CHARS_MAX } from "../../compose/budget.ts";
import type { Stack } from "../../compose/load.ts";
import { readProject } from "../../compose/project-json.ts";
import { invalid, messageOf } from "../../lib/errors.ts";

/** The files of a project expand to at most {@link CHARS_MAX}. Base64 and the other forms of its services add to that. */
const JSON_BYTES_MAX = 4 * CHARS_MAX;

function expand(sent: string): string {
  try {
    return gunzipSync(Buffer.from(sent, "base64"), { maxOutputLength: JSON_BYTES_MAX }).toString();
  } catch (error) {
    throw invalid(`invalid Project: ${messageOf(error)}`);
  }
}

/** Reads the `Project` of a request: JSON, compressed, in base64. @throws SwarmError `invalid` */
export function unpackProject(name: string, sent: string): Stack {
  return readProject(name, expand(sent));
}
