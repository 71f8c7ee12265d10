import type { JSX } from "preact";
import type { Service } from "../../contract/api/service-types.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";
import { protectionText } from "../../contract/sites/protection-text.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import type { Tone } from "../core/states.ts";
import { serviceLink } from "../route.ts";
import { Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { useAnswer, type Answer } from "../use-answer.ts";
import type { View } from "./view.ts";

/**
 * No event announces a new certificate, so the list of sites (domains that the proxy serves) is read again this often.
 */
const REFRESH_MS = 5_000;

const TONES: Readonly<Record<Site["State"], Tone>> = {
  ready: "good",
  warning: "warn",
  failing: "bad",
  down: "bad",
  pending: "busy",
  maintenance: "warn",
};

/** A site's URL as a link, or as plain text if it has a wildcard, which a browser cannot open. */
function SiteLink({ url }: { readonly url: string }): JSX.Element {
  if (url.includes("*")) return <span>{url}</span>;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      {url}
    </a>
  );
}

/** Links to sites, each with its state unless it is ready, and its protection if it has one. */
export function SiteLinks({ of }: { readonly of: readonly Site[] }): JSX.Element {
  if (of.length === 0) return <></>;
  return (
    <ul class="links">
      {of.map((site) => (
        <li key={site.URL}>
          <SiteLink url={site.URL} />{" "}
          {site.State !== "ready" && !site.Stopped && (
            <StateLabel tone={TONES[site.State]} text={site.State} />
          )}
          {(site.Password ?? site.Allow) && <span class="quiet"> {protectionText(site)}</span>}
        </li>
      ))}
    </ul>
  );
}

/** The links to those of `sites` that belong to `services`. */
export function SitesOf(props: {
  readonly services: readonly Service[];
  readonly sites: Answer<readonly Site[]>;
}): JSX.Element {
  const { value = [], error } = props.sites;
  const ids = new Set(props.services.map(({ ID }) => ID));
  const hasSites = props.services.some(({ Spec }) => Spec.Labels?.[HTTPS_LABEL]);
  if (hasSites && error !== "") return <p class="banner">The sites cannot be read: {error}</p>;
  return <SiteLinks of={value.filter(({ ServiceID }) => ids.has(ServiceID))} />;
}

const COLUMNS: readonly Column<Site>[] = [
  {
    title: "URL",
    key: ({ URL }) => URL,
    cell: ({ URL }) => <SiteLink url={URL} />,
  },
  {
    title: "Service",
    key: ({ ServiceName }) => ServiceName,
    cell: ({ ServiceName }) => <a href={serviceLink(ServiceName)}>{ServiceName}</a>,
  },
  { title: "State", cell: ({ State }) => <StateLabel tone={TONES[State]} text={State} /> },
  { title: "Protection", class: "minor", cell: protectionText },
  {
    title: "Certificate expires",
    class: "minor",
    cell: ({ ExpiresAt }) => ExpiresAt?.split("T")[0],
  },
  {
    title: "Problem",
    cell: ({ Problem, Stopped, WaitsFor }) =>
      [
        Stopped && `${Stopped.Text}. To start it: ${Stopped.Next}`,
        WaitsFor && `It waits for ${WaitsFor}`,
        Problem && `${Problem.Text}. Next: ${Problem.Next}`,
      ]
        .filter(Boolean)
        .join("; "),
  },
];

export function SitesScreen({ now }: View): JSX.Element {
  const { value, error } = useAnswer("GET /skep/v1/sites", {}, Math.floor(now / REFRESH_MS));
  return (
    <>
      <Title text="Sites" />
      {error !== "" && <p class="banner">{error}</p>}
      {value && (
        <Table
          columns={COLUMNS}
          rows={value}
          idOf={({ URL }) => URL}
          empty="No sites. swarm up --https gives a service one."
        />
      )}
    </>
  );
}
