/**
 * Validates a one-off run that brings its own spec, with the same checks as a service. Only the run's one-off service
 * is stored.
 */
import { registryAuthOf, withRegistryAuth } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import type { RunChecks } from "../store/run-checks.ts";
import type { ControlModules } from "./context.ts";
import { withDataAccess } from "./data-access.ts";
import { checkReferences } from "./service-references.ts";
import { withMode } from "./service-writes.ts";
import { checkService } from "./validate/service.ts";

export function runChecks({ raft }: { raft: Pick<ControlModules["raft"], "status"> }): RunChecks {
  return {
    admit: (tx, given, stored, caller) => {
      const valid = withMode(checkService(given, stored?.spec));
      // Like an update, the run inherits the service's registry credentials unless it has its own.
      const login = registryAuthOf(valid.task) || registryAuthOf(stored?.spec?.task);
      const spec = { ...valid, task: withRegistryAuth(valid.task, login) };
      return withDataAccess(tx, { ...(stored ?? make("Service")), spec }, caller, { stored });
    },
    resolve: (view, spec) => checkReferences(view, raft.status(), spec, ""),
  };
}
