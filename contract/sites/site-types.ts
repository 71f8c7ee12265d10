/** The swarm's HTTPS proxy and its sites. */

export interface ProxySettings {
  /** The contact of the ACME account. Some authorities require one. */
  readonly Email?: string;
  /** The URL of an ACME server. Without it, the swarm's own CA signs the certificates. */
  readonly ACMEDirectory?: string;
  /** The CAs of that server's HTTPS certificate, in PEM. By default, those of the leader's machine. */
  readonly ACMERoots?: string;
  /** Order certificates without first checking that the name leads to the proxy. */
  readonly SkipDNSCheck?: boolean;
  /** The published port for HTTP, at first 80. A request without it, or with 0, keeps the present one. @minimum 0 */
  readonly HTTPPort?: number;
  /** The same for HTTPS, at first 443. @minimum 0 */
  readonly HTTPSPort?: number;
  /**
   * The addresses or ranges of CDNs and load balancers in front, whose forwarded client address and scheme are
   * trusted. A request that omits this field or `ProxyProtocol` keeps its value.
   */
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
  /** If omitted, the current binding stays unless `ACMEDirectory` changes. */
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
  /** The version of Caddy that a proxy runs, if it is too old to queue requests with a body while a service restarts. */
  readonly OutdatedCaddy?: string;
  /** Empty for a team's members. */
  readonly PortClashes?: readonly PortClash[];
  /** The nodes whose firewall closes a port of the proxy. Absent for a team's members. */
  readonly ClosedPorts?: readonly PortClash[];
}

/** A node on which a port of the proxy is unreachable, or is also used by another program. */
export interface PortClash {
  readonly NodeID: string;
  readonly Text: string;
  readonly Next: string;
}

export interface MaintenanceRequest {
  /** A site such as `shop.example.com/api`, or a service for all of its sites. */
  readonly Target: string;
  /** True starts the maintenance. False or omitted ends it. */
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
  /** If the request named no sites: one sentence for each name that was skipped, with the reason. */
  readonly Skipped: readonly string[];
}

/** The last request for a new certificate of a name. */
export interface Renewal {
  readonly Name: string;
  /** `done`: the proxies serve the new certificate. After `failed`, the swarm keeps trying. */
  readonly State: "pending" | "failed" | "done";
  readonly Error?: string;
  /** When the newest certificate expires. */
  readonly ExpiresAt?: string;
}

export interface SiteProblem {
  /** The same code as in the findings of `swarm doctor`. */
  readonly Code: string;
  readonly Text: string;
  readonly Next: string;
  /** The addresses of the name that do not answer. Present only if others do, and nothing else is wrong. */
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
  /**
   * What the site waits for. Present while it is pending or down, during a handover from another service, and between
   * the end of an update and the next test request.
   */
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
  /** The site with a parent path from which the password is inherited; absent if it is the site's own. */
  readonly InheritedFrom?: string;
}

export interface SiteRanges {
  readonly Ranges: readonly string[];
  /** The site with a parent path from which the ranges are inherited; absent if they are the site's own. */
  readonly InheritedFrom?: string;
}
