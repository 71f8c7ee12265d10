import type { ExecRequest } from "../../contract/api/request-types.ts";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { ExecAsk } from "../../proto/generated.ts";
import type { Decoded } from "../route-input.ts";
import { dialTakeover } from "../task-access/dial.ts";
import { execTakeover } from "../task-access/exec.ts";
import { openAccess, started } from "../task-access/open.ts";
import { sampleLines } from "../task-access/samples.ts";
import { privilegesIn } from "../access/operator-rules.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, forbidden } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import { selectedContainer } from "../translate/extra-containers.ts";
import { findService } from "./services.ts";
import { findTask } from "./tasks.ts";

/** Interval between two samples of a task's usage; the same as in Docker. */
const STATS_PERIOD_MS = 1_000;
/** Maximum number of tasks in one request for samples. */
const STATS_TASKS_MAX = 1_000;

function commandIn(body: Decoded<ExecRequest>): ExecAsk {
  const window = { rows: body.Rows, columns: body.Columns };
  return make("ExecAsk", {
    command: body.Command,
    env: body.Env,
    user: body.User,
    dir: body.Dir,
    stdin: body.Stdin,
    terminal: body.Tty ? make("TerminalWindow", window) : null,
  });
}

function mustBeAllowed({ person }: ApiRequest, privileges: readonly string[]): void {
  if (person.role !== "admin" && privileges.length > 0)
    throw forbidden(`${person.name} may not use ${privileges.join(", ")}: ask an admin`);
}

/** Access to running tasks on any node; Docker has this for local containers only. */
export const taskAccessRoutes = {
  "GET /skep/v1/tasks/:id/top": async (request, { id: ref, query }) => {
    const { id, spec } = await findTask(request, ref);
    const container = selectedContainer(spec, query.container);
    const taskAccess = openAccess(request, { kind: "top", top: {}, taskIds: [id], container });
    for await (const output of taskAccess.outputs) {
      if (output.kind !== "processes") continue;
      const { titles, rows } = output.processes;
      return json({ Titles: titles, Processes: rows.map(({ cells }) => cells) });
    }
    throw new SwarmError("internal", "the node did not list the processes of the task");
  },

  "POST /skep/v1/tasks/:id/signal": async (request, { id: ref, query }) => {
    const { id, spec } = await findTask(request, ref);
    const container = selectedContainer(spec, query.container);
    const signal = { name: query.signal };
    const rest = await started(
      openAccess(request, { kind: "signal", signal, taskIds: [id], container }),
    );
    await rest.next();
    return empty();
  },

  "GET /skep/v1/stats": async (request, { query }) => {
    const refs = query.task;
    if (refs.length === 0 || refs.length > STATS_TASKS_MAX)
      throw badRequest(`name between 1 and ${STATS_TASKS_MAX} tasks`);
    const tasks = await Promise.all(refs.map((ref) => findTask(request, ref)));
    const periodMs = query.stream ? STATS_PERIOD_MS : 0;
    return {
      kind: "stream",
      headers: { "Content-Type": "application/x-ndjson" },
      chunks: sampleLines(request, tasks, { periodMs, sidecars: query.sidecars }),
    };
  },

  "POST /skep/v1/tasks/:id/exec": async (request, { id: ref, body, query }) => {
    const { id, spec } = await findTask(request, ref);
    const container = selectedContainer(spec, query.container);
    const ask = { kind: "exec", exec: commandIn(body), taskIds: [id], container } as const;
    mustBeAllowed(request, privilegesIn("ExecAsk", ask.exec));
    return execTakeover(openAccess(request, ask));
  },

  "POST /skep/v1/tasks/:id/archive": async (request, { id: ref, body, query }) => {
    const { id, spec } = await findTask(request, ref);
    if (body.Action === "") throw badRequest("Action must be stat, read or write");
    const container = selectedContainer(spec, query.container);
    const archive = make("ArchiveAsk", {
      action: body.Action,
      path: body.Path,
      copiesOwner: body.CopyOwner,
      isPlain: request.person.role !== "admin",
    });
    return execTakeover(
      openAccess(request, { kind: "archive", archive, taskIds: [id], container }),
    );
  },

  "POST /skep/v1/tasks/:id/dial": async (request, { id: ref, query: { port } }) => {
    const { id } = await findTask(request, ref);
    const ask = make("DialAsk", { port });
    return dialTakeover(openAccess(request, { kind: "dial", dial: ask, taskIds: [id] }));
  },

  "POST /skep/v1/services/:id/run": async (request, { id: ref, body }) => {
    const { id } = await findService(request, ref);
    const ask = make("RunAsk", {
      service: id,
      exec: commandIn(body),
      replacesEntrypoint: body.ReplacesEntrypoint,
      volumesOfSlot: body.VolumesOfSlot,
    });
    mustBeAllowed(request, privilegesIn("RunAsk", ask));
    return execTakeover(openAccess(request, { kind: "run", run: ask }));
  },
} satisfies Handlers;
