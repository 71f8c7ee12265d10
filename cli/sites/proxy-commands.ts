import { send, type Api } from "../../client/api.ts";
import { readService } from "../../client/calls/services.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { CADDY_IMAGE } from "../../contract/sites/caddy-image.ts";
import { protectionText } from "../../contract/sites/protection-text.ts";
import type { ProxySettings, Site } from "../../contract/sites/site-types.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { textOf } from "../../lib/text-file.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addFormatFlags } from "../flags/list.ts";
import { boolFlag, listFlag, parseUint, textFlag, valueFlag } from "../flags/option.ts";
import { mustReportRollouts } from "../../client/progress/rollouts.ts";
import { Unplaceable, watchService } from "../progress/watch.ts";
import {
  OBJECT,
  renderListing,
  type Listing,
  type ListOptions,
  type Row,
} from "../render/listing.ts";
import { workOf } from "../work.ts";
import { bindingOf, checkAccount, LETS_ENCRYPT, type BindingFlags } from "./account.ts";
import { addMaintenanceCommands } from "./maintenance-commands.ts";
import { isDefaultImage, proxyImage } from "./proxy-image.ts";
import { addRenew } from "./renew.ts";

const ACME_PORT = 80;

interface EnableFlags extends BindingFlags {
  readonly email?: string;
  readonly acmeDirectory?: string;
  readonly acmeCa?: string;
  readonly ownCa?: boolean;
  readonly skipDnsCheck?: boolean;
  readonly httpPort?: number;
  readonly httpsPort?: number;
  readonly trustedProxy?: readonly string[];
  readonly proxyProtocol?: boolean;
  readonly image?: string;
  readonly constraint?: readonly string[];
  readonly detach?: boolean;
}

const LISTING: Listing<Site> = {
  table: "{{.URL}}\t{{.Service}}\t{{.State}}\t{{.Expires}}\t{{.Error}}\t{{.Protection}}",
  headers: {
    URL: "URL",
    Service: "SERVICE",
    State: "STATE",
    Protection: "PROTECTION",
    Expires: "EXPIRES",
    Error: "ERROR",
  },
  quiet: "{{.URL}}",
};

function rowOf(site: Site): Row {
  return {
    [OBJECT]: site,
    URL: site.URL,
    Service: site.Port ? `${site.ServiceName}:${site.Port}` : `${site.ServiceName} (redirect)`,
    State: site.State,
    Protection: protectionText(site),
    Expires: site.ExpiresAt?.slice(0, "2000-01-01".length) ?? "",
    Error: [
      site.Stopped && `${site.Stopped.Text}. To start it: ${site.Stopped.Next}`,
      site.WaitsFor && `it waits for ${site.WaitsFor}`,
      site.Problem?.Text,
    ]
      .filter(Boolean)
      .join("; "),
  };
}

function parsePort(text: string): number {
  const port = parseUint(text);
  if (port < 1 || port > PORT_MAX) throw invalid(`use a port from 1 to ${PORT_MAX}`);
  return port;
}

/** A setting without a flag stays as it is. The roots of one ACME server do not carry over to another. */
async function settingsOf(
  flags: EnableFlags,
  before: ProxySettings,
  { readFile }: Context,
): Promise<ProxySettings> {
  const unnamed =
    flags.ownCa === false ? before.ACMEDirectory || LETS_ENCRYPT : before.ACMEDirectory;
  const ACMEDirectory = flags.ownCa ? undefined : flags.acmeDirectory || unnamed;
  if (flags.acmeCa && !ACMEDirectory) throw invalid("--acme-ca needs --acme-directory");
  const keptRoots = ACMEDirectory === before.ACMEDirectory ? before.ACMERoots : undefined;
  return {
    Email: flags.email ?? before.Email,
    ACMEDirectory,
    ACMERoots: flags.acmeCa ? textOf(await readFile(flags.acmeCa), flags.acmeCa) : keptRoots,
    SkipDNSCheck: flags.skipDnsCheck ?? before.SkipDNSCheck,
    HTTPPort: flags.httpPort,
    HTTPSPort: flags.httpsPort,
    TrustedProxies: flags.trustedProxy?.flatMap((one) => entriesOf(one)),
    ProxyProtocol: flags.proxyProtocol,
  };
}

async function watchProxy(api: Api, id: string, image: string, context: Context): Promise<void> {
  try {
    await watchService(api, id, context, { isQuiet: false, givesUp: "at-crash" });
  } catch (cause) {
    if (!isSwarmError(cause, "failed-precondition")) throw cause;
    if (cause instanceof Unplaceable)
      throw failedPrecondition(
        `${cause.message}\nThat proxy starts by itself once its node can run it. To check: swarm service ps skep-proxy`,
        { cause },
      );
    const [name] = image.split("@");
    throw failedPrecondition(
      `${cause.message}\nIf the image ${name} is the cause: swarm proxy enable --image ${isDefaultImage(image) ? "IMAGE" : CADDY_IMAGE}\n` +
        "After fixing another cause: swarm service restart skep-proxy",
      { cause },
    );
  }
}

async function enable(command: SwarmCommand, flags: EnableFlags, context: Context): Promise<void> {
  const api = await apiOf(command, context);
  const before = await send(api, "GET /skep/v1/proxy");
  const live = before.ServiceID ? await readService(api, before.ServiceID) : undefined;
  const settings = await settingsOf(
    flags,
    live ? before : { ACMEDirectory: LETS_ENCRYPT },
    context,
  );
  const ACMEBinding = await bindingOf(flags, settings, context);
  const Image = await proxyImage(workOf(api, context), flags.image, live);
  const Constraints =
    flags.constraint?.filter(Boolean) ?? live?.Spec.TaskTemplate.Placement?.Constraints;
  const body = { ...settings, ACMEBinding, Image, Constraints };
  if (!flags.detach) await mustReportRollouts(api);
  const { ServiceID } = await send(api, "POST /skep/v1/proxy", { body });
  if (!flags.detach || ACMEBinding) await checkAccount(workOf(api, context), body);
  if (!flags.detach) await watchProxy(api, ServiceID, Image, context);
  // After Ctrl-C, the proxy may not run.
  if (context.signal.aborted) return;
  const httpPort = flags.httpPort ?? before.HTTPPort ?? ACME_PORT;
  if (settings.ACMEDirectory && httpPort !== ACME_PORT)
    context.err.write(
      `The certificate authority calls only port ${ACME_PORT}. Forward /.well-known/acme-challenge/ from there to port ${httpPort}, with the header Host.\n`,
    );
  if (settings.TrustedProxies)
    context.out.write(`The proxy trusts ${settings.TrustedProxies.join(", ") || "no other"}.\n`);
  if (settings.ProxyProtocol !== undefined)
    context.out.write(`The PROXY protocol is ${settings.ProxyProtocol ? "on" : "off"}.\n`);
  const source = settings.ACMEDirectory
    ? `${new URL(settings.ACMEDirectory).host}, whose terms of service apply`
    : "the swarm's own CA. Your clients need to trust it: swarm proxy ca";
  context.out.write(
    `Certificates come from ${source}.\nNext: swarm up --https SERVICE=NAME:PORT\n`,
  );
}

export function addProxyCommands(proxy: SwarmCommand, context: Context): void {
  const ca = proxy
    .command("ca")
    .description("Print the certificate of the swarm's own CA for sites");
  ca.action(async () => {
    const { CACertificate } = await send(await apiOf(proxy, context), "GET /skep/v1/proxy");
    if (!CACertificate)
      throw new SwarmError(
        "not-found",
        "this swarm has no CA for sites yet. Next: swarm proxy enable --own-ca",
      );
    context.out.write(CACertificate);
  });

  const disable = proxy.command("disable").description("Stop the proxy; its certificates are kept");
  disable.action(async () => {
    await send(await apiOf(proxy, context), "DELETE /skep/v1/proxy");
    context.out.write("The proxy is disabled.\n");
  });

  proxy
    .command("enable")
    .description("Run Caddy on ports 80 and 443 of the nodes, or change its settings")
    .addOption(textFlag("acme-ca", "Trust these CAs for the ACME server's own HTTPS", "file"))
    .addOption(textFlag("acme-directory", "ACME server to use instead of Let's Encrypt", "url"))
    .addOption(textFlag("acme-eab-id", 'Key ID of an external account binding; "" for none', "id"))
    .addOption(textFlag("acme-eab-key-file", "File with the HMAC key of that binding", "file"))
    .addOption(listFlag("constraint", 'Run only on these nodes; "" for all'))
    .addOption(boolFlag("d,detach", "Exit immediately instead of waiting for the proxies to run"))
    .addOption(listFlag("trusted-proxy", 'Address range of a CDN or balancer; "" for none'))
    .addOption(boolFlag("proxy-protocol", "Accept the PROXY protocol from trusted proxies"))
    .addOption(boolFlag("skip-dns-check", "Ask for certificates without calling their names first"))
    .addOption(textFlag("email", 'Contact for an authority that requires one; "" for none'))
    .addOption(valueFlag("http-port", "port", "Publish this port instead of 80", parsePort))
    .addOption(valueFlag("https-port", "port", "Publish this port instead of 443", parsePort))
    .addOption(textFlag("image", `Image of Caddy (default ${CADDY_IMAGE})`))
    .addOption(
      boolFlag(
        "own-ca",
        "Sign certificates with a CA of the swarm, for a private network",
      ).conflicts("acmeDirectory"),
    )
    .action((flags: EnableFlags) => enable(proxy, flags, context));

  const ls = proxy.command("ls").alias("list") as SwarmCommand;
  addFormatFlags(ls, "Only display URLs")
    .description("List the sites with their states")
    .action(async (flags: ListOptions) => {
      const sites = await send(await apiOf(ls, context), "GET /skep/v1/sites");
      context.out.write(renderListing(LISTING, sites.map(rowOf), flags));
    });

  addMaintenanceCommands(proxy, context);
  addRenew(proxy.command("renew"), context);
}
