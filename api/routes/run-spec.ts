/** A one-off task from a spec in the request. The caller must be allowed to store that spec as a service. */
import { OWN_ROUTES } from "../../contract/routes/table.ts";
import { onCode } from "../../lib/errors.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import type { Service, TaskSpec } from "../../proto/generated.ts";
import { checkHostPorts } from "../access/host-ports.ts";
import { checkPart } from "../access/scope.ts";
import type { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import type { Handlers } from "../route.ts";
import { execTakeover } from "../task-access/exec.ts";
import { openAccess } from "../task-access/open.ts";
import { admit, findService, readSpec } from "./services.ts";

/** The run gets the data of the stored service, so it needs the right to change that one, and to run commands in it. */
async function checkRights(part: ApiRequest, stored: Service | null): Promise<void> {
  if (!stored) return checkPart(part, OWN_ROUTES["POST /services/create"].right);
  await checkPart(part, OWN_ROUTES["POST /services/:id/update"].right);
  await checkPart(part.part(stored.id), OWN_ROUTES["POST /skep/v1/services/:id/run"].right);
}

function wordsOf(task: TaskSpec | null): readonly string[] {
  if (task?.runtime === "container") return [...task.container.command, ...task.container.args];
  return task?.runtime === "process" ? task.process.command : [];
}

export const runSpecRoutes = {
  "POST /skep/v1/services/run": async (request, { body }) => {
    const given = request.body.object("Spec") ?? new JsonObject({});
    const name = given.text("Name");
    if (name === "") throw badRequest("Spec needs the Name of the service whose data the run gets");
    const found = await findService(request, name).catch(onCode(null, "not-found"));
    // A name may also be the beginning of an id.
    const isNamed = found?.spec?.annotations?.name.toLowerCase() === name.toLowerCase();
    const stored = isNamed ? found : null;
    const part = request.part(stored?.id ?? "", { body: given });
    await checkRights(part, stored);
    const { spec } = await admit(part, readSpec(part, stored), stored?.spec ?? null);
    if (body.PublishesPorts) await checkHostPorts(part, spec, null);
    const exec = make("ExecAsk", {
      command: wordsOf(spec.task),
      user: workloadOf(spec.task)?.user ?? "",
      env: body.Env,
      stdin: body.Stdin,
      terminal: body.Tty ? { rows: body.Rows, columns: body.Columns } : null,
    });
    const runSpec = make("RunSpecAsk", {
      spec,
      serviceId: stored?.id ?? "",
      exec,
      publishesPorts: body.PublishesPorts,
      usesAliases: body.UsesAliases,
      detaches: body.Detach,
      removesFailed: body.RemovesFailed,
    });
    return execTakeover(openAccess(request, { kind: "runSpec", runSpec }));
  },
} satisfies Handlers;
