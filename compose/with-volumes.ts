import { invalid } from "../lib/errors.ts";
import { withComposeDefaults } from "./compose-mode.ts";
import { storedProject } from "./inputs.ts";
import type { Stack } from "./load.ts";
import { Problems } from "./problems.ts";
import { relocatePaths, type Relocated } from "./project-paths.ts";

/**
 * All services of a project, with the `writable` files at `paths` mounted from volumes instead of being sent as
 * secrets. The loader cannot decide that, because only the swarm knows which files have a volume already.
 * @throws SwarmError `invalid` if a service cannot have such a volume
 */
export function withVolumes(
  { name, compose, inputs }: Stack,
  paths: ReadonlySet<string>,
): Relocated {
  if (!compose?.source || !inputs?.Paths) throw invalid(`stack ${name} has no writable files`);
  const { source } = compose;
  const problems = new Problems();
  const directory = inputs.Directory;
  const project = storedProject(inputs.Paths, directory, () => []);
  // The stack has the contents of the files already. Here it matters only whether a file is empty.
  const readFile = (path: string): Uint8Array =>
    new Uint8Array(project.filesIn(path, [])[0]?.Size === "empty" ? 0 : 1);
  const context = { ...source, stack: name, directory, project, readFile, problems };
  const relocated = relocatePaths(source.services, context, paths);
  problems.throwErrors();
  return { ...relocated, services: withComposeDefaults(relocated.services, name) };
}
