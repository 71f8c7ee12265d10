import type { JSX } from "preact";
import { protectionText } from "../../contract/sites/protection-text.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import type { Tone } from "../core/states.ts";
import { serviceLink } from "../route.ts";
import { Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import type { View } from "./view.ts";

/** No event announces a certificate, so the list is read again this often. */
const REFRESH_MS = 5_000;

const TONES: Readonly<Record<Site["State"], Tone>> = {
  ready: "good",
  warning: "warn",
  failing: "bad",
  down: "bad",
  pending: "busy",
  maintenance: "warn",
};

const COLUMNS: readonly Column<Site>[] = [
  {
    title: "URL",
    key: ({ URL }) => URL,
    cell: ({ URL }) => (
      <a href={URL} rel="noreferrer">
        {URL}
      </a>
    ),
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
          empty="No service has the label skep.https."
        />
      )}
    </>
  );
}
