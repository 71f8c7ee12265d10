/** Backups are stored under the name of their service, so a renamed service has backups under several names. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { namesOf } from "../../model/former-names.ts";
import { labelOf } from "../../model/owner.ts";
import type { Service } from "../../proto/generated.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { Catalog } from "./catalog.ts";

/**
 * Lists the backups under all names that the service has had. Any operator can declare a former name, so callers must
 * check each backup's `dataId` before they trust it.
 */
export async function underAllNames(
  { store }: DataModules,
  service: Service,
  read: (name: string) => Promise<Catalog>,
): Promise<Catalog> {
  const names = namesOf(service, store.view.stack.get(labelOf(service.spec, STACK_LABEL)));
  const catalogs: Catalog[] = [];
  for (const name of names) catalogs.push(await read(name));
  const skippedNodes = new Map(
    catalogs.flatMap((one) => one.skippedNodes).map((one) => [one.nodeId, one]),
  );
  return {
    backups: catalogs.flatMap(({ backups }) => backups),
    backupNodes: catalogs[0]?.backupNodes ?? [],
    skippedNodes: [...skippedNodes.values()],
  };
}
