/** `restart: true` under `depends_on`: a service gets new tasks when its dependency does. */
import { withTask } from "../../contract/api/extra-containers.ts";
import type { Stack } from "../compose/load.ts";
import type { PreparedService } from "./prepared.ts";

export function withFollowers(
  services: readonly PreparedService[],
  { restartsWith }: Stack,
): readonly PreparedService[] {
  const replaced = new Set(services.flatMap((one) => (one.replacesTasks ? one.name : [])));
  return services.map((one) => {
    const follows = restartsWith?.get(one.name)?.some((name) => replaced.has(name));
    if (!follows || !one.service || one.replacesTasks) return one;
    const before = one.spec.TaskTemplate.ForceUpdate ?? 0;
    const change = { Field: "ForceUpdate", Before: String(before), After: String(before + 1) };
    const spec = withTask(one.spec, { ForceUpdate: before + 1 });
    return { ...one, spec, changes: [...one.changes, change], replacesTasks: true };
  });
}
