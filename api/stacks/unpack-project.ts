import { gunzipSync } from "node:zlib";
import { CHARS_MAX } from "../../compose/budget.ts";
import type { Stack } from "../../compose/load.ts";
import { readProject } from "../../compose/project-json.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";
import { DEPTH_MAX, exceededLimit } from "../../contract/json-limits.ts";
import { stackTooLarge } from "../../contract/stack-changes.ts";
import { invalid, messageOf } from "../../lib/errors.ts";
import type { Decoded } from "../route-input.ts";

/** The files of a project expand to at most {@link CHARS_MAX}. Base64 and the other forms of its services add to that. */
const JSON_BYTES_MAX = 4 * CHARS_MAX;
/** Neither the heap limit nor the end of a thread interrupts `JSON.parse`, so the values are counted first. */
const VALUES_MAX = 2_000_000;

function expand(sent: string): Buffer {
  try {
    return gunzipSync(Buffer.from(sent, "base64"), { maxOutputLength: JSON_BYTES_MAX });
  } catch (error) {
    throw invalid(`invalid Project: ${messageOf(error)}`);
  }
}

/** Reads the `Project` of a request: JSON, compressed, in base64. @throws SwarmError `invalid`, `exhausted` */
export function unpackProject(name: string, sent: string): Stack {
  const json = expand(sent);
  const limit = exceededLimit(json, VALUES_MAX);
  if (limit === "depth") throw invalid(`invalid Project: more than ${DEPTH_MAX} levels deep`);
  if (limit) throw stackTooLarge(name, `its project has more than ${VALUES_MAX} values`);
  return readProject(name, json.toString());
}

/** The stack in a request that has a `Project`. */
export function projectIn(name: string, body: Decoded<StackRequest>): Stack {
  const { Files, ComposeFiles, Directory, DotEnv, Variables, Profiles, Base } = body;
  const others = [Files, ComposeFiles, Directory, DotEnv, Object.keys(Variables), Profiles, Base];
  if (body.AllowPrivileged || others.some(({ length }) => length > 0))
    throw invalid("a Project has been parsed, so it goes without Files, their inputs and Base");
  return unpackProject(name, body.Project);
}
