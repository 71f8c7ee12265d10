/** What the name in a command of `swarm backup` means: a service, or a project. */
import { send, type Api } from "../../client/api.ts";
import { invalid, onCode } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { replicaNamed } from "../data/replica-name.ts";
import { mayBeInProject, outlineHere } from "../short-names.ts";
import { isProject, serviceOrProject } from "./project-name.ts";

export interface Subject {
  readonly kind: "service" | "project";
  /** A service's name may end in the slot of a replica. */
  readonly name: string;
}

export const SUBJECT_HELP: string =
  "by default, the project in this folder. If a name means both, write service/NAME or project/NAME";

/** @throws SwarmError `ambiguous-name` if `word` is both a service and a project */
export async function subjectOf(
  api: Api,
  word: string | undefined,
  context: Context,
): Promise<Subject> {
  if (word === undefined) {
    if (await mayBeInProject(context))
      return { kind: "project", name: (await outlineHere(context)).name };
    throw invalid("name a service or a project, or run this in the folder of a project");
  }
  const [, kind, name = word] = /^(service|project)\/(.+)$/.exec(word) ?? [];
  if (kind) return { kind: kind as Subject["kind"], name };
  if (!(await isProject(api, name))) return { kind: "service", name };
  const id = replicaNamed(name).service;
  const service = await send(api, "GET /services/:id", { id }).catch(
    onCode(undefined, "not-found", "invalid", "denied"),
  );
  // The beginning of a service's ID does not compete with a whole name.
  if (service?.Spec.Name === id) throw serviceOrProject(name, `service/${name}`);
  return { kind: "project", name };
}
