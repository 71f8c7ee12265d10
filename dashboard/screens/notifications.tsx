import type { JSX } from "preact";
import type { Receiver } from "../../contract/api/notify-types.ts";
import { ADD_RECEIVER, receiverActions } from "../actions/receiver.ts";
import { deliveryState } from "../core/states.ts";
import { Actions, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { actionsColumn, ageColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer, useRefreshKey } from "../use-answer.ts";
import type { View } from "./view.ts";

function deliveryOf(receiver: Receiver): JSX.Element {
  return (
    <>
      <StateLabel {...deliveryState(receiver)} /> {receiver.Delivery?.Error}
    </>
  );
}

export function NotificationsScreen(view: View): JSX.Element {
  const { value, error } = useAnswer("GET /skep/v1/receivers", {}, useRefreshKey(view));
  const columns: readonly Column<Receiver>[] = [
    textColumn("Name", ({ Name, ID }) => Name ?? ID),
    textColumn("Kind", (one) => (one.Heartbeat ? "heartbeat" : (one.Format ?? "webhook")), "minor"),
    textColumn("Host", ({ Host }) => Host, "minor"),
    textColumn("Team", ({ Team = "" }) => Team, "minor"),
    { title: "Delivery", cell: deliveryOf },
    ageColumn("Since", ({ Delivery }) => Delivery?.Since ?? "", view.now),
    actionsColumn(receiverActions),
  ];
  const empty = "No receivers. Add one to be told when something breaks.";
  return (
    <>
      <Title text="Notifications">
        <Actions of={[ADD_RECEIVER]} />
      </Title>
      {error !== "" && <p class="banner">{error}</p>}
      {value && <Table columns={columns} rows={value} idOf={({ ID }) => ID} empty={empty} />}
    </>
  );
}
