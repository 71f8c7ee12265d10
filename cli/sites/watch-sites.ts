import { send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { patiently } from "../../client/progress/poll.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { sleep } from "../../lib/clock.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { printable } from "../render/printable.ts";
import { workOf } from "../work.ts";
import { wantsNoTasks } from "../../contract/views/stopped.ts";

const POLL_MS = 250;

/** Waiting for a site's test request is announced only after this time. The request usually takes less. */
const QUIET_MS = 2_000;
const WAIT_MS = 120_000;

/** Waits until a stack's sites have their certificates and have answered a test request, and prints their URLs. Throws {@link QuietExit} if one is not served. */
export async function watchSites(api: Api, stack: string, context: Context): Promise<void> {
  const { out, err, clock, signal } = context;
  if (signal.aborted) return;
  const work = workOf(api, context);
  const services = await patiently(() => listServices(api, stackFilters(stack), false), work);
  const ids = services
    .filter(({ Spec }) => Spec.Labels?.[HTTPS_LABEL] && !wantsNoTasks(Spec))
    .map(({ ID }) => ID);
  if (ids.length === 0) return;
  const read = async (): Promise<readonly Site[]> =>
    (await patiently(() => send(api, "GET /skep/v1/sites"), work)).filter(({ ServiceID }) =>
      ids.includes(ServiceID),
    );
  const isPending = ({ WaitsFor }: Site): boolean => WaitsFor !== undefined;
  const startMs = clock.monotonic();
  const isSlow = ({ WaitsFor }: Site): boolean =>
    WaitsFor === "a test request" ? clock.monotonic() - startMs > QUIET_MS : Boolean(WaitsFor);
  let isAnnounced = false;
  let sites = await read();
  while (sites.some(isPending) && clock.monotonic() < startMs + WAIT_MS) {
    if (!isAnnounced && sites.some(isSlow)) {
      err.write("Waiting for the sites\n");
      isAnnounced = true;
    }
    await sleep(clock, POLL_MS, signal);
    sites = await read();
  }
  for (const { URL, State, WaitsFor, Problem } of sites) {
    const problem = Problem ? `: ${Problem.Text}. Next: ${Problem.Next}` : "";
    out.write(
      `${URL} ${State}${WaitsFor ? `, it waits for ${WaitsFor}` : ""}${printable(problem)}\n`,
    );
  }
  if (!sites.some((site) => isPending(site) || site.State === "failing")) return;
  err.write(
    "The services run, but not all sites are served yet. The swarm keeps trying: swarm proxy ls\n",
  );
  throw new QuietExit(1);
}
