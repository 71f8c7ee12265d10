import { send } from "../../client/api.ts";
import type { Receiver } from "../../contract/api/notify-types.ts";
import { swarmLine, type Action } from "./action.ts";

export const ADD_RECEIVER: Action = {
  label: "New receiver",
  title: "Add a receiver of notifications",
  needs: "POST /skep/v1/receivers",
  fields: [
    { name: "name", label: "Name" },
    { name: "url", label: "URL", hint: "Of a webhook. Only its host is shown again" },
    { name: "heartbeat", label: "Request it every minute, and post no findings", kind: "check" },
  ],
  // The URL is a secret, so the command asks for it.
  command: (values) =>
    swarmLine(
      `notify add${values("heartbeat") && " --heartbeat"} --name`,
      values("name") || "NAME",
    ),
  run(values, { api }) {
    const Heartbeat = values("heartbeat") !== "";
    const body = { Name: values("name"), URL: values("url").trim(), Heartbeat };
    return send(api, "POST /skep/v1/receivers", { body });
  },
};

export function receiverActions({ ID: id, Name: name = id, Host }: Receiver): readonly Action[] {
  return [
    {
      label: "Test",
      title: `Test receiver ${name}`,
      needs: "POST /skep/v1/receivers/:id/test",
      affects: [`The leader sends a test message to ${Host}.`],
      command: () => swarmLine("notify test", name),
      run: (_, { api }) => send(api, "POST /skep/v1/receivers/:id/test", { id: name }),
    },
    {
      label: "Remove",
      title: `Remove receiver ${name}`,
      needs: "DELETE /skep/v1/receivers/:id",
      isDestructive: true,
      affects: ["It gets no more messages, and its URL is deleted."],
      command: () => swarmLine("notify rm", name),
      run: (_, { api }) => send(api, "DELETE /skep/v1/receivers/:id", { id }),
    },
  ];
}
