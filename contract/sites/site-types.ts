/** The swarm's HTTPS proxy and its sites. */

export interface ProxySettings {
  /** The contact of the ACME account. Some authorities require one. */
  readonly Email?: string;
  /** The URL of an ACME server. Without it, the swarm's own CA signs the certificates. */
  readonly ACMEDirectory?: string;
  /** The CAs of that server's HTTPS certificate, in PEM. By default, those of the leader's machine. */
  readonly ACMERoots?: string;
  /** The leader does not call a name before it asks for a certificate. */
  readonly SkipDNSCheck?: boolean;
  /** The published port for HTTP, at first 80. A request without it, or with 0, keeps the present one. @minimum 0 */
  readonly HTTPPort?: number;
  /** The same for HTTPS, at first 443. @minimum 0 */
  readonly HTTPSPort?: number;
  /** The addresses or ranges of the proxies in front, whose word on a client's address and scheme counts. A request without this field or the next keeps its value. */
  readonly TrustedProxies?: readonly string[];
  /** Trusted proxies may begin a connection with the PROXY protocol. */
  readonly ProxyProtocol?: boolean;
}

/** An external account binding, which some authorities require. */
export interface AccountBinding {
  /** Empty removes the binding. */
  readonly ID?: string;
  /** The HMAC key, in base64 or base64url. No route returns it. */
  readonly Key?: string;
}

export interface ProxyRequest extends ProxySettings {
  /** Without it, the present one stays as long as `ACMEDirectory` does. */
  readonly ACMEBinding?: AccountBinding;
  readonly Image: string;
  readonly Constraints?: readonly string[];
}

export interface Proxy extends ProxySettings {
  /** Absent while the proxy is disabled. */
  readonly ServiceID?: string;
  /** The swarm's own CA for sites, in PEM. */
  readonly CACertificate?: string;
  readonly ACMEBindingID?: string;
  /** The version of Caddy that a proxy runs, if that is too old to hold requests with a body. */
  readonly OutdatedCaddy?: string;
  /** Empty for a team's members. */
  readonly PortClashes?: readonly PortClash[];
  /** The nodes whose firewall closes a port of the proxy. Absent for a team's members. */
  readonly ClosedPorts?: readonly PortClash[];
}

/** A node on which the proxy does not get the clients of a port, or takes those of another program. */
export interface PortClash {
  readonly NodeID: string;
  readonly Text: string;
  readonly Next: string;
}

export interface MaintenanceRequest {
  /** A site such as `shop.example.com/api`, or a service for all of its sites. */
  readonly Target: string;
  /** Without it, the maintenance ends. */
  readonly On?: boolean;
}

export interface AccountCheck {
  /** `unknown`: the authority has not answered, or is busy. */
  readonly State: "accepted" | "refused" | "unknown";
  readonly Error?: string;
}

export interface RenewalRequest {
  /** By default, all names of the caller's team, or of the swarm. */
  readonly Names?: readonly string[];
}

export interface RenewalsBegun {
  readonly Names: readonly string[];
  /** For each name that was left out of all, a sentence that says why. */
  readonly Skipped: readonly string[];
}

/** The last request for a new certificate of a name. */
export interface Renewal {
  readonly Name: string;
  /** `done`: the proxies serve the new certificate. After `failed`, the swarm keeps trying. */
  readonly State: "pending" | "failed" | "done";
  readonly Error?: string;
  /** Of the newest certificate. */
  readonly ExpiresAt?: string;
}

export interface SiteProblem {
  /** As in findings. */
  readonly Code: string;
  readonly Text: string;
  readonly Next: string;
  /** Present if all that is wrong is that these addresses of the name do not answer, while others do. */
  readonly SilentAddresses?: readonly string[];
}

export interface SiteStop {
  readonly Text: string;
  /** The command that starts the service. */
  readonly Next: string;
}

export interface Site {
  readonly URL: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
  /** Absent for a redirect from `www`. */
  readonly Port?: number;
  /** `ready`: visitors get an answer. `warning`: it is served, but has a problem. `failing`: it is not, because of one. `down`: its service has no ready task, so visitors get an error. `pending`: it waits for its certificate, for the proxies to load it, or for the leader's first test request. `maintenance`: visitors get the maintenance page. */
  readonly State: "ready" | "warning" | "failing" | "down" | "pending" | "maintenance";
  /** While it is pending or down, or the service that had it before still serves it. Also from the end of an update until its test request. */
  readonly WaitsFor?: "a ready task" | "its certificate" | "the proxies" | "a test request";
  /** Present if a user has stopped its service, or scaled it to 0. It then waits for no task. */
  readonly Stopped?: SiteStop;
  /** Since when its maintenance page is switched on. */
  readonly MaintenanceSince?: string;
  readonly ExpiresAt?: string;
  readonly Problem?: SiteProblem;
  /** Absent if visitors need no password. */
  readonly Password?: SitePassword;
  /** Absent if visitors may come from any address. */
  readonly Allow?: SiteRanges;
}

export interface SitePassword {
  /** The name of the secret with the users. */
  readonly Secret: string;
  /** The site above that has it, unless it is the site's own. */
  readonly InheritedFrom?: string;
}

export interface SiteRanges {
  readonly Ranges: readonly string[];
  /** The site above that has them, unless they are the site's own. */
  readonly InheritedFrom?: string;
}
