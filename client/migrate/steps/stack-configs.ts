/**
 * The configs in which a stack's files and its previous release are kept. Skep's leader turns such a config into the stack's
 * record as soon as it sees it, from the services that exist at that moment. But configs have to be copied before any service
 * starts, while the old swarm still has their content. So the copy lacks the stack's label until the stack has all its services.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { stackConfigOf } from "../../../contract/stack-configs.ts";
import { send } from "../../api.ts";
import { listServices } from "../../calls/services.ts";
import { about } from "../../hosts/until.ts";
import type { MovedFile } from "../core/snapshot.ts";
import type { Migration } from "../move.ts";

/** The configs without those that a higher number has replaced, which could otherwise be converted in its place. */
function currentConfigs({ snapshot }: Migration): readonly MovedFile[] {
  const known = snapshot.configs.flatMap(({ Name, Labels }) => stackConfigOf(Name, Labels) ?? []);
  return snapshot.configs.filter(({ Name, Labels }) => {
    const { stack, part, number = 0 } = stackConfigOf(Name, Labels) ?? {};
    return !known.some((one) => one.stack === stack && one.part === part && one.number > number);
  });
}

function withoutStack(file: MovedFile): MovedFile {
  const { [STACK_LABEL]: _, ...Labels } = file.Labels;
  return stackConfigOf(file.Name, file.Labels) ? { ...file, Labels } : file;
}

/**
 * The configs to create in the new swarm. When a move to Skep is undone, those that Skep has already turned into stack
 * records no longer exist, and are left out with a warning.
 */
export async function configsToCopy(move: Migration): Promise<readonly MovedFile[]> {
  const configs = currentConfigs(move);
  if (move.target === "skep") return configs.map(withoutStack);
  const left = new Set((await send(move.oldManager, "GET /configs")).map(({ Spec }) => Spec.Name));
  const converted = configs.filter(
    ({ Name, Labels }) => stackConfigOf(Name, Labels) && !left.has(Name),
  );
  for (const { Name } of converted)
    move.work.onWarning(
      `config ${Name} is not copied: it has become part of its stack's record, and Docker has no such records`,
    );
  return configs.filter((file) => !converted.includes(file));
}

/** Gives the copies their stack's label, for each stack that has all its services. A copy that is gone has been converted. */
export async function labelStackConfigs(move: Migration): Promise<void> {
  const manager = await move.newManager();
  const copies = new Map((await send(manager, "GET /configs")).map((one) => [one.Spec.Name, one]));
  const started = new Set((await listServices(manager, {}, false)).map(({ Spec }) => Spec.Name));
  // The files come last: they add a release to the record, after which the leader refuses a config that was created earlier.
  for (const part of ["previous", "files"])
    for (const { Name, Labels } of currentConfigs(move)) {
      const [found, copy] = [stackConfigOf(Name, Labels), copies.get(Name)];
      if (found?.part !== part || !copy || copy.Spec.Labels?.[STACK_LABEL]) continue;
      const missing = move.snapshot.services.find(
        ({ name, spec }) => spec.Labels?.[STACK_LABEL] === found.stack && !started.has(name),
      );
      if (missing) {
        move.work.onWarning(
          `config ${Name} becomes part of stack ${found.stack} only when this command has created service ${missing.name}`,
        );
        continue;
      }
      const query = { version: copy.Version.Index };
      const input = { id: copy.ID, query, body: { ...copy.Spec, Labels } };
      await about(`config ${Name}`, send(manager, "POST /configs/:id/update", input));
    }
}
