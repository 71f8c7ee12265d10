import { readPage } from "../../dashboard/server/page-files.ts";
import { send, type Api } from "../../client/api.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { linked } from "../../lib/abort.ts";
import { sleep } from "../../lib/clock.ts";
import { invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { openBrowser } from "../dashboard/open-browser.ts";
import { serveDashboard } from "../dashboard/serve.ts";
import { boolFlag, textFlag } from "../flags/option.ts";

/**
 * How long the command waits for the browser to start when swarmd serves the page. The browser gets the link through a
 * temporary HTML file that redirects to it, and that file is removed when the command ends.
 */
const BROWSER_START_MS = 15_000;

interface DashboardFlags {
  readonly url?: boolean;
  readonly serve?: boolean;
  readonly origin?: string;
}

/** A link to the dashboard of swarmd; undefined if it has none that this user can reach. */
async function askForLink(
  api: Api,
  origin: string | undefined,
  client: string,
): Promise<string | undefined> {
  try {
    const { URL } = await send(api, "POST /skep/v1/dashboard/links", {
      body: { Origin: origin },
      headers: { [CLIENT_HEADER]: client },
    });
    return URL;
  } catch (error) {
    if (origin === undefined && isSwarmError(error, "not-found")) return undefined;
    throw error;
  }
}

/** Opens the link or prints it, and reports which, followed by `more`. Returns whether a browser opened it. */
async function show(
  url: string,
  more: string,
  flags: DashboardFlags,
  context: Context,
): Promise<boolean> {
  const isOpen = !flags.url && (await openBrowser(url, context));
  if (!isOpen) context.out.write(`${url}\n`);
  const said = isOpen
    ? "The dashboard opens in your browser."
    : "The link works once, for ten minutes.";
  context.err.write(`${said} ${more}\n`);
  return isOpen;
}

/** Serves the page until Ctrl-C. */
async function serve(api: Api, flags: DashboardFlags, context: Context): Promise<void> {
  const { client, clock, signal } = context;
  const modules = { clock, random: await context.random(), page: readPage(), signal };
  const { url, closed } = await serveDashboard({ ...modules, api, client });
  await show(url, "Ctrl-C ends the dashboard.", flags, context);
  await closed;
  if (!signal.aborted) throw new SwarmError("internal", "the dashboard stopped unexpectedly");
}

export function addDashboard(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      boolFlag("url", "Print the link instead of opening a browser"),
      boolFlag("serve", "Serve the page from this command, even if swarmd has a port for it"),
      textFlag(
        "origin",
        "Address at which the browser reaches swarmd, through a proxy or a tunnel",
        "url",
      ),
    )
    .action(async (flags: DashboardFlags) => {
      if (flags.serve && flags.origin !== undefined)
        throw invalid("--origin is for a page that swarmd serves: omit --serve");
      const api = await apiOf(command, context);
      await api.ping();
      const url = flags.serve ? undefined : await askForLink(api, flags.origin, context.client);
      if (url === undefined) return serve(api, flags, context);
      using opening = linked(context.signal);
      const { signal } = opening;
      if (await show(url, "swarmd serves the page.", flags, { ...context, signal }))
        await sleep(context.clock, BROWSER_START_MS, signal);
      opening.abort();
    });
}
