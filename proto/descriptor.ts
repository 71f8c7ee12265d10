// Printed from proto/*.proto by `npm run codegen`. Do not edit.
import type { INamespace } from "protobufjs";

/** The .proto files as protobufjs reads them. */
export const descriptor = JSON.parse(`{
 "nested": {
  "skep": {
   "nested": {
    "v1": {
     "nested": {
      "ResourceAmount": {
       "fields": {
        "resource": {
         "type": "string",
         "id": 1
        },
        "amount": {
         "type": "double",
         "id": 2
        }
       }
      },
      "TeamSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "quota": {
         "rule": "repeated",
         "type": "ResourceAmount",
         "id": 440
        },
        "notifyAddresses": {
         "rule": "repeated",
         "type": "string",
         "id": 690
        },
        "domains": {
         "rule": "repeated",
         "type": "string",
         "id": 700
        }
       }
      },
      "Team": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "TeamSpec",
         "id": 3
        },
        "charges": {
         "type": "uint64",
         "id": 440
        },
        "images": {
         "rule": "repeated",
         "type": "string",
         "id": 430
        }
       }
      },
      "RoleGrant": {
       "fields": {
        "role": {
         "type": "string",
         "id": 1
        },
        "team": {
         "type": "string",
         "id": 2
        }
       }
      },
      "RoleBindingSpec": {
       "fields": {
        "subject": {
         "type": "string",
         "id": 1
        },
        "grant": {
         "type": "RoleGrant",
         "id": 2
        }
       }
      },
      "RoleBinding": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "RoleBindingSpec",
         "id": 3
        },
        "teamId": {
         "type": "string",
         "id": 4
        }
       }
      },
      "TokenPurpose": {
       "values": {
        "TOKEN_PURPOSE_PROGRAM": 0,
        "TOKEN_PURPOSE_INVITATION": 1,
        "TOKEN_PURPOSE_LOGIN": 2,
        "TOKEN_PURPOSE_SESSION": 3,
        "TOKEN_PURPOSE_CERTIFICATE": 450
       }
      },
      "AccessTokenSpec": {
       "fields": {
        "purpose": {
         "type": "TokenPurpose",
         "id": 1
        },
        "user": {
         "type": "string",
         "id": 2
        },
        "groups": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "grant": {
         "type": "RoleGrant",
         "id": 4
        },
        "parentId": {
         "type": "string",
         "id": 5
        },
        "providerId": {
         "type": "string",
         "id": 460
        },
        "displayName": {
         "type": "string",
         "id": 680
        }
       }
      },
      "TokenCreator": {
       "fields": {
        "user": {
         "type": "string",
         "id": 1
        },
        "hasBinding": {
         "type": "bool",
         "id": 1901
        }
       }
      },
      "AccessToken": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "AccessTokenSpec",
         "id": 3
        },
        "digest": {
         "type": "string",
         "id": 4
        },
        "expiresAtMs": {
         "type": "int64",
         "id": 5
        },
        "teamId": {
         "type": "string",
         "id": 6
        },
        "creator": {
         "type": "TokenCreator",
         "id": 1810
        }
       }
      },
      "Version": {
       "fields": {
        "index": {
         "type": "uint64",
         "id": 1
        }
       }
      },
      "Meta": {
       "fields": {
        "version": {
         "type": "Version",
         "id": 1
        },
        "createdAtMs": {
         "type": "int64",
         "id": 2
        },
        "updatedAtMs": {
         "type": "int64",
         "id": 3
        }
       }
      },
      "Annotations": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 2
        }
       }
      },
      "OptionalBool": {
       "fields": {
        "value": {
         "type": "bool",
         "id": 1
        }
       }
      },
      "OptionalInt64": {
       "fields": {
        "value": {
         "type": "int64",
         "id": 1
        }
       }
      },
      "Platform": {
       "fields": {
        "architecture": {
         "type": "string",
         "id": 1
        },
        "os": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GenericResource": {
       "oneofs": {
        "resource": {
         "oneof": [
          "named",
          "discrete"
         ]
        }
       },
       "fields": {
        "named": {
         "type": "Named",
         "id": 1
        },
        "discrete": {
         "type": "Discrete",
         "id": 2
        }
       },
       "nested": {
        "Named": {
         "fields": {
          "kind": {
           "type": "string",
           "id": 1
          },
          "value": {
           "type": "string",
           "id": 2
          }
         }
        },
        "Discrete": {
         "fields": {
          "kind": {
           "type": "string",
           "id": 1
          },
          "value": {
           "type": "int64",
           "id": 2
          }
         }
        }
       }
      },
      "Resources": {
       "fields": {
        "nanoCpus": {
         "type": "int64",
         "id": 1
        },
        "memoryBytes": {
         "type": "int64",
         "id": 2
        },
        "generic": {
         "rule": "repeated",
         "type": "GenericResource",
         "id": 3
        },
        "pids": {
         "type": "int64",
         "id": 4
        }
       }
      },
      "ResourceRequirements": {
       "fields": {
        "limits": {
         "type": "Resources",
         "id": 1
        },
        "reservations": {
         "type": "Resources",
         "id": 2
        },
        "swapBytes": {
         "type": "OptionalInt64",
         "id": 3
        },
        "memorySwappiness": {
         "type": "OptionalInt64",
         "id": 4
        }
       }
      },
      "Confinement": {
       "fields": {
        "accounts": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "Driver": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "options": {
         "keyType": "string",
         "type": "string",
         "id": 2
        }
       }
      },
      "TaskState": {
       "values": {
        "TASK_STATE_NEW": 0,
        "TASK_STATE_PENDING": 64,
        "TASK_STATE_ASSIGNED": 192,
        "TASK_STATE_ACCEPTED": 256,
        "TASK_STATE_PREPARING": 320,
        "TASK_STATE_READY": 384,
        "TASK_STATE_STARTING": 448,
        "TASK_STATE_RUNNING": 512,
        "TASK_STATE_COMPLETE": 576,
        "TASK_STATE_SHUTDOWN": 640,
        "TASK_STATE_FAILED": 704,
        "TASK_STATE_REJECTED": 768,
        "TASK_STATE_REMOVE": 800,
        "TASK_STATE_ORPHANED": 832
       }
      },
      "NodeRole": {
       "values": {
        "NODE_ROLE_WORKER": 0,
        "NODE_ROLE_MANAGER": 1
       }
      },
      "NodeMembership": {
       "values": {
        "NODE_MEMBERSHIP_PENDING": 0,
        "NODE_MEMBERSHIP_ACCEPTED": 1
       }
      },
      "NodeAvailability": {
       "values": {
        "NODE_AVAILABILITY_ACTIVE": 0,
        "NODE_AVAILABILITY_PAUSE": 1,
        "NODE_AVAILABILITY_DRAIN": 2
       }
      },
      "NodeState": {
       "values": {
        "NODE_STATE_UNKNOWN": 0,
        "NODE_STATE_DOWN": 1,
        "NODE_STATE_READY": 2,
        "NODE_STATE_DISCONNECTED": 3
       }
      },
      "IssuanceState": {
       "values": {
        "ISSUANCE_STATE_UNKNOWN": 0,
        "ISSUANCE_STATE_RENEW": 1,
        "ISSUANCE_STATE_PENDING": 2,
        "ISSUANCE_STATE_ISSUED": 3,
        "ISSUANCE_STATE_FAILED": 4,
        "ISSUANCE_STATE_ROTATE": 5
       }
      },
      "PlacementStrategy": {
       "values": {
        "PLACEMENT_STRATEGY_DEFAULT": 0,
        "PLACEMENT_STRATEGY_SPREAD": 1,
        "PLACEMENT_STRATEGY_BINPACK": 2,
        "PLACEMENT_STRATEGY_RANDOM": 3
       }
      },
      "PortProtocol": {
       "values": {
        "PORT_PROTOCOL_TCP": 0,
        "PORT_PROTOCOL_UDP": 1,
        "PORT_PROTOCOL_SCTP": 2
       }
      },
      "PublishMode": {
       "values": {
        "PUBLISH_MODE_INGRESS": 0,
        "PUBLISH_MODE_HOST": 1
       }
      },
      "PortConfig": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "protocol": {
         "type": "PortProtocol",
         "id": 2
        },
        "targetPort": {
         "type": "uint32",
         "id": 3
        },
        "publishedPort": {
         "type": "uint32",
         "id": 4
        },
        "publishMode": {
         "type": "PublishMode",
         "id": 5
        },
        "hostAddresses": {
         "rule": "repeated",
         "type": "string",
         "id": 210
        }
       }
      },
      "ContainerStatus": {
       "fields": {
        "containerId": {
         "type": "string",
         "id": 1
        },
        "pid": {
         "type": "int64",
         "id": 2
        },
        "exitCode": {
         "type": "int32",
         "id": 3
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 200
        },
        "stopped": {
         "type": "bool",
         "id": 201
        },
        "outdatedVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 260
        },
        "paused": {
         "type": "bool",
         "id": 290
        },
        "notReady": {
         "type": "string",
         "id": 500
        },
        "extras": {
         "rule": "repeated",
         "type": "ExtraContainerStatus",
         "id": 501
        },
        "imageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 507
        },
        "filledImageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 811
        },
        "changedFiles": {
         "rule": "repeated",
         "type": "string",
         "id": 640
        },
        "setAsideFiles": {
         "rule": "repeated",
         "type": "string",
         "id": 641
        }
       }
      },
      "ExtraContainerStatus": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "containerId": {
         "type": "string",
         "id": 2
        },
        "state": {
         "type": "TaskState",
         "id": 3
        },
        "exitCode": {
         "type": "int32",
         "id": 4
        },
        "restarts": {
         "type": "uint32",
         "id": 5
        },
        "err": {
         "type": "string",
         "id": 6
        }
       }
      },
      "Interruption": {
       "values": {
        "INTERRUPTION_NONE": 0,
        "INTERRUPTION_NODE": 1,
        "INTERRUPTION_STALLED": 2
       }
      },
      "TaskStatus": {
       "fields": {
        "timestampMs": {
         "type": "int64",
         "id": 1
        },
        "state": {
         "type": "TaskState",
         "id": 2
        },
        "message": {
         "type": "string",
         "id": 3
        },
        "err": {
         "type": "string",
         "id": 4
        },
        "container": {
         "type": "ContainerStatus",
         "id": 5
        },
        "ports": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 6
        },
        "appliedBy": {
         "type": "string",
         "id": 7
        },
        "appliedAtMs": {
         "type": "int64",
         "id": 8
        },
        "refusingFilter": {
         "type": "string",
         "id": 210
        },
        "interruption": {
         "type": "Interruption",
         "id": 290
        },
        "neverRan": {
         "type": "bool",
         "id": 291
        },
        "createdContainerId": {
         "type": "string",
         "id": 400
        }
       }
      },
      "EngineDescription": {
       "fields": {
        "engineVersion": {
         "type": "string",
         "id": 1
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "plugins": {
         "rule": "repeated",
         "type": "Plugin",
         "id": 3
        }
       },
       "nested": {
        "Plugin": {
         "fields": {
          "type": {
           "type": "string",
           "id": 1
          },
          "name": {
           "type": "string",
           "id": 2
          }
         }
        }
       }
      },
      "NodeTlsInfo": {
       "fields": {
        "trustRoot": {
         "type": "string",
         "id": 1
        },
        "certIssuerSubject": {
         "type": "bytes",
         "id": 2
        },
        "certIssuerPublicKey": {
         "type": "bytes",
         "id": 3
        }
       }
      },
      "CsiNodeInfo": {
       "fields": {
        "pluginName": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "maxVolumesPerNode": {
         "type": "int64",
         "id": 3
        },
        "accessibleTopology": {
         "keyType": "string",
         "type": "string",
         "id": 4
        }
       }
      },
      "UsedSubnet": {
       "fields": {
        "subnet": {
         "type": "string",
         "id": 1
        },
        "user": {
         "type": "string",
         "id": 2
        }
       }
      },
      "OverlayEncryption": {
       "values": {
        "OVERLAY_ENCRYPTION_OFF": 0,
        "OVERLAY_ENCRYPTION_SWITCHING": 1,
        "OVERLAY_ENCRYPTION_REQUIRED": 2
       }
      },
      "NodeNetworking": {
       "fields": {
        "overlays": {
         "type": "bool",
         "id": 1
        },
        "lacks": {
         "type": "string",
         "id": 2
        },
        "usedSubnets": {
         "rule": "repeated",
         "type": "UsedSubnet",
         "id": 3
        },
        "address": {
         "type": "string",
         "id": 4
        },
        "portTroubles": {
         "rule": "repeated",
         "type": "PortTrouble",
         "id": 5
        },
        "ipv6": {
         "type": "bool",
         "id": 80
        },
        "silentPeers": {
         "rule": "repeated",
         "type": "SilentPeer",
         "id": 40
        },
        "mtu": {
         "type": "uint32",
         "id": 120
        },
        "encryption": {
         "type": "bool",
         "id": 60
        },
        "lacksEncryption": {
         "type": "string",
         "id": 61
        },
        "wireguardKey": {
         "type": "string",
         "id": 62
        },
        "relayed": {
         "type": "bool",
         "id": 150
        },
        "plainPeers": {
         "rule": "repeated",
         "type": "string",
         "id": 1500
        },
        "lostAddresses": {
         "rule": "repeated",
         "type": "LostAddress",
         "id": 300
        },
        "firewall": {
         "type": "HostFirewall",
         "id": 1520
        }
       }
      },
      "HostFirewall": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "rules": {
         "rule": "repeated",
         "type": "FirewallRule",
         "id": 2
        },
        "doubts": {
         "rule": "repeated",
         "type": "FirewallRule",
         "id": 3
        }
       }
      },
      "FirewallRule": {
       "fields": {
        "allows": {
         "type": "bool",
         "id": 1
        },
        "protocol": {
         "type": "string",
         "id": 2
        },
        "firstPort": {
         "type": "uint32",
         "id": 3
        },
        "lastPort": {
         "type": "uint32",
         "id": 4
        }
       }
      },
      "AddressUse": {
       "values": {
        "ADDRESS_USE_ADVERTISE": 0,
        "ADDRESS_USE_DATA_PATH": 1,
        "ADDRESS_USE_LISTEN": 2
       }
      },
      "LostAddress": {
       "fields": {
        "use": {
         "type": "AddressUse",
         "id": 1
        },
        "address": {
         "type": "string",
         "id": 2
        },
        "device": {
         "type": "string",
         "id": 3
        },
        "successor": {
         "type": "string",
         "id": 4
        }
       }
      },
      "SilentPeer": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "heard": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "PortTrouble": {
       "fields": {
        "port": {
         "type": "string",
         "id": 1
        },
        "reason": {
         "type": "string",
         "id": 2
        }
       }
      },
      "NodeCondition": {
       "fields": {
        "type": {
         "type": "string",
         "id": 1
        },
        "reason": {
         "type": "string",
         "id": 2
        },
        "subject": {
         "type": "string",
         "id": 3
        },
        "detail": {
         "type": "string",
         "id": 4
        },
        "sinceMs": {
         "type": "int64",
         "id": 5
        }
       }
      },
      "BindSource": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "state": {
         "type": "State",
         "id": 2
        },
        "isNetwork": {
         "type": "bool",
         "id": 3
        }
       },
       "nested": {
        "State": {
         "values": {
          "STATE_MISSING": 0,
          "STATE_EMPTY": 1,
          "STATE_FILLED": 2,
          "STATE_SPECIAL": 3
         }
        }
       }
      },
      "BindReport": {
       "fields": {
        "sources": {
         "rule": "repeated",
         "type": "BindSource",
         "id": 1
        }
       }
      },
      "NodeDescription": {
       "fields": {
        "hostname": {
         "type": "string",
         "id": 1
        },
        "platform": {
         "type": "Platform",
         "id": 2
        },
        "resources": {
         "type": "Resources",
         "id": 3
        },
        "engine": {
         "type": "EngineDescription",
         "id": 4
        },
        "tlsInfo": {
         "type": "NodeTlsInfo",
         "id": 5
        },
        "csiInfo": {
         "rule": "repeated",
         "type": "CsiNodeInfo",
         "id": 6
        },
        "runtimes": {
         "rule": "repeated",
         "type": "string",
         "id": 7
        },
        "devices": {
         "rule": "repeated",
         "type": "string",
         "id": 8
        },
        "networking": {
         "type": "NodeNetworking",
         "id": 9
        },
        "storable": {
         "type": "string",
         "id": 10
        },
        "diskTrouble": {
         "type": "string",
         "id": 11
        },
        "capabilityVersion": {
         "type": "uint32",
         "id": 12
        },
        "features": {
         "rule": "repeated",
         "type": "string",
         "id": 210
        },
        "ownPorts": {
         "rule": "repeated",
         "type": "uint32",
         "id": 211
        },
        "hostPorts": {
         "rule": "repeated",
         "type": "string",
         "id": 445
        },
        "departure": {
         "type": "Departure",
         "id": 212
        },
        "conditions": {
         "rule": "repeated",
         "type": "NodeCondition",
         "id": 290
        },
        "binds": {
         "type": "BindReport",
         "id": 650
        },
        "waitsByDefault": {
         "type": "bool",
         "id": 1200
        }
       }
      },
      "Departure": {
       "values": {
        "DEPARTURE_NONE": 0,
        "DEPARTURE_RESTART": 1,
        "DEPARTURE_SHUTDOWN": 2,
        "DEPARTURE_LEAVE": 3
       }
      },
      "Absence": {
       "fields": {
        "countedMs": {
         "type": "int64",
         "id": 1
        },
        "held": {
         "type": "bool",
         "id": 2
        },
        "mayBeBooting": {
         "type": "bool",
         "id": 270
        }
       }
      },
      "NodeStatus": {
       "fields": {
        "state": {
         "type": "NodeState",
         "id": 1
        },
        "message": {
         "type": "string",
         "id": 2
        },
        "addr": {
         "type": "string",
         "id": 3
        },
        "sinceMs": {
         "type": "int64",
         "id": 4
        },
        "absence": {
         "type": "Absence",
         "id": 210
        },
        "unreachableFrom": {
         "rule": "repeated",
         "type": "string",
         "id": 211
        }
       }
      },
      "Reachability": {
       "values": {
        "REACHABILITY_UNKNOWN": 0,
        "REACHABILITY_UNREACHABLE": 1,
        "REACHABILITY_REACHABLE": 2
       }
      },
      "ManagerStatus": {
       "fields": {
        "raftId": {
         "type": "uint64",
         "id": 1
        },
        "addr": {
         "type": "string",
         "id": 2
        },
        "leader": {
         "type": "bool",
         "id": 3
        },
        "reachability": {
         "type": "Reachability",
         "id": 4
        }
       }
      },
      "Certificate": {
       "fields": {
        "role": {
         "type": "NodeRole",
         "id": 1
        },
        "csr": {
         "type": "string",
         "id": 2
        },
        "certificate": {
         "type": "string",
         "id": 3
        },
        "state": {
         "type": "IssuanceState",
         "id": 4
        },
        "err": {
         "type": "string",
         "id": 5
        },
        "cn": {
         "type": "string",
         "id": 6
        }
       }
      },
      "IpamConfig": {
       "fields": {
        "subnet": {
         "type": "string",
         "id": 1
        },
        "range": {
         "type": "string",
         "id": 2
        },
        "gateway": {
         "type": "string",
         "id": 3
        },
        "reserved": {
         "keyType": "string",
         "type": "string",
         "id": 4
        }
       }
      },
      "IpamOptions": {
       "fields": {
        "driver": {
         "type": "Driver",
         "id": 1
        },
        "configs": {
         "rule": "repeated",
         "type": "IpamConfig",
         "id": 2
        }
       }
      },
      "NetworkAttachment": {
       "fields": {
        "networkId": {
         "type": "string",
         "id": 1
        },
        "addresses": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "aliases": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "driverOpts": {
         "keyType": "string",
         "type": "string",
         "id": 4
        }
       }
      },
      "VirtualIp": {
       "fields": {
        "networkId": {
         "type": "string",
         "id": 1
        },
        "addr": {
         "type": "string",
         "id": 2
        },
        "ipv6": {
         "type": "string",
         "id": 80
        },
        "fixed": {
         "rule": "repeated",
         "type": "string",
         "id": 940
        }
       }
      },
      "VolumeAttachment": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "source": {
         "type": "string",
         "id": 2
        },
        "target": {
         "type": "string",
         "id": 3
        }
       }
      },
      "Asker": {
       "fields": {
        "person": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "verb": {
         "type": "string",
         "id": 3
        }
       }
      },
      "GetRootCaCertificateRequest": {
       "fields": {}
      },
      "GetRootCaCertificateResponse": {
       "fields": {
        "certificate": {
         "type": "string",
         "id": 1
        }
       }
      },
      "IssueNodeCertificateRequest": {
       "fields": {
        "csr": {
         "type": "string",
         "id": 1
        },
        "token": {
         "type": "string",
         "id": 2
        },
        "availability": {
         "type": "NodeAvailability",
         "id": 3
        },
        "nodeId": {
         "type": "string",
         "id": 4
        },
        "proofs": {
         "rule": "repeated",
         "type": "bytes",
         "id": 5
        }
       }
      },
      "IssueNodeCertificateResponse": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "membership": {
         "type": "NodeMembership",
         "id": 2
        }
       }
      },
      "NodeCertificateStatusRequest": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "NodeCertificateStatusResponse": {
       "fields": {
        "certificate": {
         "type": "Certificate",
         "id": 1
        },
        "rootCa": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GetUnlockKeyRequest": {
       "fields": {}
      },
      "GetUnlockKeyResponse": {
       "fields": {
        "unlockKey": {
         "type": "bytes",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        }
       }
      },
      "NodeCa": {
       "methods": {
        "GetRootCaCertificate": {
         "requestType": "GetRootCaCertificateRequest",
         "responseType": "GetRootCaCertificateResponse"
        },
        "IssueNodeCertificate": {
         "requestType": "IssueNodeCertificateRequest",
         "responseType": "IssueNodeCertificateResponse"
        },
        "NodeCertificateStatus": {
         "requestType": "NodeCertificateStatusRequest",
         "responseType": "NodeCertificateStatusResponse"
        },
        "GetUnlockKey": {
         "requestType": "GetUnlockKeyRequest",
         "responseType": "GetUnlockKeyResponse"
        }
       }
      },
      "JoinRaftRequest": {
       "fields": {
        "addr": {
         "type": "string",
         "id": 1
        },
        "controlAddr": {
         "type": "string",
         "id": 2
        },
        "storable": {
         "type": "string",
         "id": 3
        }
       }
      },
      "RaftPeer": {
       "fields": {
        "id": {
         "type": "uint64",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "addr": {
         "type": "string",
         "id": 3
        },
        "controlAddr": {
         "type": "string",
         "id": 4
        },
        "learner": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "JoinRaftResponse": {
       "fields": {
        "raftId": {
         "type": "uint64",
         "id": 1
        },
        "members": {
         "rule": "repeated",
         "type": "RaftPeer",
         "id": 2
        }
       }
      },
      "LeaveRaftRequest": {
       "fields": {}
      },
      "LeaveRaftResponse": {
       "fields": {}
      },
      "Membership": {
       "methods": {
        "JoinRaft": {
         "requestType": "JoinRaftRequest",
         "responseType": "JoinRaftResponse"
        },
        "LeaveRaft": {
         "requestType": "LeaveRaftRequest",
         "responseType": "LeaveRaftResponse"
        }
       }
      },
      "RecordedChange": {
       "fields": {
        "version": {
         "type": "uint64",
         "id": 1
        },
        "timeMs": {
         "type": "int64",
         "id": 2
        },
        "askedBy": {
         "type": "Asker",
         "id": 3
        },
        "action": {
         "type": "string",
         "id": 4
        },
        "kind": {
         "type": "string",
         "id": 5
        },
        "id": {
         "type": "string",
         "id": 6
        },
        "name": {
         "type": "string",
         "id": 7
        },
        "fields": {
         "rule": "repeated",
         "type": "string",
         "id": 8
        },
        "team": {
         "type": "string",
         "id": 420
        }
       }
      },
      "ChangeProof": {
       "fields": {
        "lines": {
         "type": "uint64",
         "id": 1
        },
        "firstVersion": {
         "type": "uint64",
         "id": 2
        },
        "lastVersion": {
         "type": "uint64",
         "id": 3
        },
        "hash": {
         "type": "string",
         "id": 4
        },
        "broken": {
         "type": "string",
         "id": 5
        }
       }
      },
      "ListChangesRequest": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "sinceMs": {
         "type": "int64",
         "id": 3
        },
        "limit": {
         "type": "uint32",
         "id": 4
        },
        "verify": {
         "type": "bool",
         "id": 5
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 6
        },
        "team": {
         "type": "string",
         "id": 420
        }
       }
      },
      "ListChangesResponse": {
       "fields": {
        "changes": {
         "rule": "repeated",
         "type": "RecordedChange",
         "id": 1
        },
        "proof": {
         "type": "ChangeProof",
         "id": 2
        }
       }
      },
      "ReadConsistency": {
       "values": {
        "READ_CONSISTENCY_LOCAL": 0,
        "READ_CONSISTENCY_LINEARIZABLE": 1,
        "READ_CONSISTENCY_RECENT": 2
       }
      },
      "ListFilter": {
       "fields": {
        "ids": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "idPrefixes": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "namePrefixes": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "labels": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "nodeLabels": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "roles": {
         "rule": "repeated",
         "type": "NodeRole",
         "id": 7
        },
        "memberships": {
         "rule": "repeated",
         "type": "NodeMembership",
         "id": 8
        },
        "serviceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        },
        "nodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 10
        },
        "desiredStates": {
         "rule": "repeated",
         "type": "TaskState",
         "id": 11
        },
        "upToDate": {
         "type": "bool",
         "id": 12
        },
        "leftVolumes": {
         "type": "bool",
         "id": 210
        },
        "troubled": {
         "type": "bool",
         "id": 211
        },
        "runtimes": {
         "rule": "repeated",
         "type": "string",
         "id": 13
        },
        "modes": {
         "rule": "repeated",
         "type": "string",
         "id": 14
        },
        "group": {
         "type": "string",
         "id": 15
        },
        "kind": {
         "type": "string",
         "id": 16
        }
       }
      },
      "Page": {
       "fields": {
        "limit": {
         "type": "uint32",
         "id": 1
        },
        "after": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GetNodeRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetNodeResponse": {
       "fields": {
        "node": {
         "type": "Node",
         "id": 1
        }
       }
      },
      "ListNodesRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListNodesResponse": {
       "fields": {
        "nodes": {
         "rule": "repeated",
         "type": "Node",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "UpdateNodeRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "spec": {
         "type": "NodeSpec",
         "id": 3
        },
        "force": {
         "type": "bool",
         "id": 650
        }
       }
      },
      "UpdateNodeResponse": {
       "fields": {
        "node": {
         "type": "Node",
         "id": 1
        }
       }
      },
      "RemoveNodeRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "force": {
         "type": "bool",
         "id": 2
        },
        "seen": {
         "type": "string",
         "id": 1830
        }
       }
      },
      "RemoveNodeResponse": {
       "fields": {}
      },
      "EvictNodesRequest": {
       "fields": {
        "refs": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "EvictNodesResponse": {
       "fields": {
        "nodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "GetServiceRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        },
        "insertDefaults": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "BackupCoverage": {
       "fields": {
        "swarmRule": {
         "type": "VolumeBackup",
         "id": 1
        },
        "setAtMs": {
         "type": "int64",
         "id": 2
        },
        "savedWith": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "imageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "remoteVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "lowered": {
         "type": "LoweredCounts",
         "id": 1200
        },
        "isDefault": {
         "type": "bool",
         "id": 1450
        },
        "firstDueAtMs": {
         "type": "int64",
         "id": 1451
        },
        "disposableVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 1452
        }
       }
      },
      "LoweredCounts": {
       "fields": {
        "before": {
         "type": "KeptCounts",
         "id": 1
        },
        "after": {
         "type": "KeptCounts",
         "id": 2
        },
        "graceEndsAtMs": {
         "type": "int64",
         "id": 3
        }
       }
      },
      "GetServiceResponse": {
       "fields": {
        "service": {
         "type": "Service",
         "id": 1
        },
        "backups": {
         "type": "BackupCoverage",
         "id": 1100
        }
       }
      },
      "ListServicesRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListServicesResponse": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "Service",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        },
        "backups": {
         "keyType": "string",
         "type": "BackupCoverage",
         "id": 1100
        }
       }
      },
      "CreateServiceRequest": {
       "fields": {
        "spec": {
         "type": "ServiceSpec",
         "id": 1
        },
        "imported": {
         "type": "Imported",
         "id": 2
        }
       }
      },
      "CreateServiceResponse": {
       "fields": {
        "service": {
         "type": "Service",
         "id": 1
        },
        "warnings": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "UpdateServiceRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "spec": {
         "type": "ServiceSpec",
         "id": 3
        },
        "rollback": {
         "type": "Rollback",
         "id": 4
        },
        "registryAuthFromPrevious": {
         "type": "bool",
         "id": 5
        },
        "rollbackTo": {
         "type": "uint64",
         "id": 6
        },
        "retry": {
         "type": "bool",
         "id": 7
        },
        "rollbackWithoutRunTo": {
         "type": "uint64",
         "id": 8
        },
        "startAgain": {
         "type": "bool",
         "id": 1010
        }
       },
       "nested": {
        "Rollback": {
         "values": {
          "ROLLBACK_NONE": 0,
          "ROLLBACK_PREVIOUS": 1
         }
        }
       }
      },
      "UpdateServiceResponse": {
       "fields": {
        "service": {
         "type": "Service",
         "id": 1
        },
        "warnings": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "SteerUpdateRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "action": {
         "type": "Action",
         "id": 2
        },
        "seen": {
         "rule": "repeated",
         "type": "string",
         "id": 1770
        }
       },
       "nested": {
        "Action": {
         "values": {
          "ACTION_CONTINUE": 0,
          "ACTION_PAUSE": 1,
          "ACTION_ABORT": 2
         }
        }
       }
      },
      "SteerUpdateResponse": {
       "fields": {
        "service": {
         "type": "Service",
         "id": 1
        }
       }
      },
      "RemoveServiceRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "seen": {
         "rule": "repeated",
         "type": "string",
         "id": 1771
        }
       }
      },
      "RemoveServiceResponse": {
       "fields": {}
      },
      "ListStacksRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "label": {
         "type": "string",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListStacksResponse": {
       "fields": {
        "stacks": {
         "rule": "repeated",
         "type": "Stack",
         "id": 1
        },
        "handovers": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       },
       "reserved": [
        [
         2,
         2
        ]
       ]
      },
      "ReadStackRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "label": {
         "type": "string",
         "id": 2
        },
        "networks": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "secrets": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "configs": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 6
        }
       }
      },
      "ReadStackResponse": {
       "fields": {
        "stack": {
         "type": "Stack",
         "id": 1
        },
        "services": {
         "rule": "repeated",
         "type": "Service",
         "id": 2
        },
        "backups": {
         "keyType": "string",
         "type": "BackupCoverage",
         "id": 3
        },
        "tasks": {
         "rule": "repeated",
         "type": "Task",
         "id": 4
        },
        "upToDateTaskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "networks": {
         "rule": "repeated",
         "type": "Network",
         "id": 6
        },
        "secrets": {
         "rule": "repeated",
         "type": "Secret",
         "id": 7
        },
        "configs": {
         "rule": "repeated",
         "type": "Config",
         "id": 8
        },
        "digests": {
         "keyType": "string",
         "type": "string",
         "id": 9
        },
        "nodes": {
         "rule": "repeated",
         "type": "Node",
         "id": 10
        },
        "backupSchedule": {
         "type": "string",
         "id": 11
        },
        "recordDigest": {
         "type": "string",
         "id": 12
        }
       }
      },
      "StackObjectWrite": {
       "oneofs": {
        "object": {
         "oneof": [
          "network",
          "secret",
          "config"
         ]
        }
       },
       "fields": {
        "action": {
         "type": "ChangeKind",
         "id": 1
        },
        "network": {
         "type": "Network",
         "id": 2
        },
        "secret": {
         "type": "Secret",
         "id": 3
        },
        "config": {
         "type": "Config",
         "id": 4
        }
       }
      },
      "StackRefusal": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "code": {
         "type": "string",
         "id": 3
        },
        "message": {
         "type": "string",
         "id": 4
        },
        "details": {
         "keyType": "string",
         "type": "string",
         "id": 5
        }
       }
      },
      "StackWrite": {
       "oneofs": {
        "write": {
         "oneof": [
          "create",
          "update",
          "remove"
         ]
        }
       },
       "fields": {
        "create": {
         "type": "CreateServiceRequest",
         "id": 1
        },
        "update": {
         "type": "UpdateServiceRequest",
         "id": 2
        },
        "remove": {
         "type": "Removal",
         "id": 3
        }
       },
       "nested": {
        "Removal": {
         "fields": {
          "id": {
           "type": "string",
           "id": 1
          },
          "version": {
           "type": "Version",
           "id": 2
          }
         }
        }
       }
      },
      "RecordIntentRequest": {
       "fields": {
        "action": {
         "type": "string",
         "id": 1
        },
        "serviceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "stopTimeoutNs": {
         "type": "OptionalInt64",
         "id": 3
        },
        "mustRun": {
         "type": "bool",
         "id": 4
        },
        "isImmediate": {
         "type": "bool",
         "id": 5
        },
        "stack": {
         "type": "string",
         "id": 6
        },
        "label": {
         "type": "string",
         "id": 7
        },
        "seen": {
         "rule": "repeated",
         "type": "string",
         "id": 1772
        }
       }
      },
      "IntentTarget": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "id": {
         "type": "string",
         "id": 2
        },
        "name": {
         "type": "string",
         "id": 3
        }
       }
      },
      "RecordIntentResponse": {
       "fields": {
        "id": {
         "type": "uint64",
         "id": 1
        },
        "targets": {
         "rule": "repeated",
         "type": "IntentTarget",
         "id": 2
        },
        "warnings": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "leftovers": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        }
       }
      },
      "UpdateStackRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "uint64",
         "id": 2
        },
        "spec": {
         "type": "StackSpec",
         "id": 3
        },
        "writes": {
         "rule": "repeated",
         "type": "StackWrite",
         "id": 4
        },
        "isRelease": {
         "type": "bool",
         "id": 5
        },
        "label": {
         "type": "string",
         "id": 6
        },
        "objects": {
         "rule": "repeated",
         "type": "StackObjectWrite",
         "id": 7
        },
        "specDigests": {
         "keyType": "string",
         "type": "string",
         "id": 8
        },
        "withForecasts": {
         "type": "bool",
         "id": 9
        },
        "recordDigest": {
         "type": "string",
         "id": 10
        },
        "returnsTo": {
         "type": "uint64",
         "id": 11
        },
        "leftIds": {
         "rule": "repeated",
         "type": "string",
         "id": 12
        }
       }
      },
      "UpdateStackResponse": {
       "fields": {
        "serviceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "warnings": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "isRecorded": {
         "type": "bool",
         "id": 3
        },
        "refusals": {
         "rule": "repeated",
         "type": "StackRefusal",
         "id": 4
        },
        "forecasts": {
         "keyType": "string",
         "type": "PlanServiceResponse",
         "id": 5
        }
       }
      },
      "GetTaskRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetTaskResponse": {
       "fields": {
        "task": {
         "type": "Task",
         "id": 1
        }
       }
      },
      "ExplainTaskRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "node": {
         "type": "string",
         "id": 2
        }
       }
      },
      "Lack": {
       "fields": {
        "filter": {
         "type": "string",
         "id": 1
        },
        "what": {
         "type": "string",
         "id": 2
        },
        "needed": {
         "type": "string",
         "id": 3
        },
        "available": {
         "type": "string",
         "id": 4
        },
        "change": {
         "type": "string",
         "id": 5
        }
       }
      },
      "NodeVerdict": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        },
        "lacks": {
         "rule": "repeated",
         "type": "Lack",
         "id": 3
        },
        "serviceTasks": {
         "type": "uint64",
         "id": 4
        },
        "tasks": {
         "type": "uint64",
         "id": 5
        },
        "lastChoice": {
         "rule": "repeated",
         "type": "string",
         "id": 290
        }
       }
      },
      "ExplainTaskResponse": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "state": {
         "type": "TaskState",
         "id": 3
        },
        "message": {
         "type": "string",
         "id": 4
        },
        "err": {
         "type": "string",
         "id": 5
        },
        "nodes": {
         "rule": "repeated",
         "type": "NodeVerdict",
         "id": 6
        },
        "smallestChange": {
         "type": "string",
         "id": 7
        },
        "portTroubles": {
         "rule": "repeated",
         "type": "string",
         "id": 8
        },
        "waitsFor": {
         "type": "string",
         "id": 290
        },
        "wait": {
         "type": "ReplicaWait",
         "id": 1120
        }
       }
      },
      "ReplicaWait": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "slot": {
         "type": "uint64",
         "id": 2
        },
        "cause": {
         "type": "string",
         "id": 3
        },
        "nodeId": {
         "type": "string",
         "id": 4
        },
        "hostname": {
         "type": "string",
         "id": 5
        },
        "volumes": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "directories": {
         "rule": "repeated",
         "type": "string",
         "id": 7
        },
        "reason": {
         "type": "string",
         "id": 8
        },
        "next": {
         "type": "string",
         "id": 9
        },
        "alternatives": {
         "rule": "repeated",
         "type": "string",
         "id": 10
        }
       }
      },
      "NodeShare": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        },
        "tasks": {
         "type": "uint64",
         "id": 3
        }
       }
      },
      "PlanServiceRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "spec": {
         "type": "ServiceSpec",
         "id": 2
        },
        "checkOnly": {
         "type": "bool",
         "id": 210
        },
        "imported": {
         "type": "Imported",
         "id": 240
        }
       }
      },
      "PlanServiceResponse": {
       "fields": {
        "placements": {
         "rule": "repeated",
         "type": "NodeShare",
         "id": 1
        },
        "kept": {
         "type": "uint64",
         "id": 2
        },
        "replaced": {
         "type": "uint64",
         "id": 3
        },
        "removed": {
         "type": "uint64",
         "id": 4
        },
        "waiting": {
         "type": "uint64",
         "id": 5
        },
        "explanation": {
         "type": "string",
         "id": 6
        },
        "withoutData": {
         "rule": "repeated",
         "type": "uint64",
         "id": 240
        },
        "quota": {
         "rule": "repeated",
         "type": "QuotaForecast",
         "id": 440
        },
        "replacement": {
         "rule": "repeated",
         "type": "string",
         "id": 650
        },
        "preempted": {
         "type": "uint64",
         "id": 540
        }
       }
      },
      "ExplainScaleRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "ExplainScaleResponse": {
       "fields": {
        "replicas": {
         "type": "uint64",
         "id": 1
        },
        "planned": {
         "type": "uint64",
         "id": 2
        },
        "reason": {
         "type": "string",
         "id": 3
        },
        "steps": {
         "rule": "repeated",
         "type": "ScaleStep",
         "id": 4
        }
       }
      },
      "ReportUsageRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        }
       }
      },
      "UsagePoint": {
       "fields": {
        "atMs": {
         "type": "int64",
         "id": 1
        },
        "cpus": {
         "type": "double",
         "id": 2
        },
        "memoryBytes": {
         "type": "int64",
         "id": 3
        },
        "failures": {
         "type": "uint32",
         "id": 4
        },
        "unmeasured": {
         "type": "uint32",
         "id": 1840
        }
       }
      },
      "Deployment": {
       "fields": {
        "atMs": {
         "type": "int64",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "name": {
         "type": "string",
         "id": 3
        }
       }
      },
      "LatestUsage": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "point": {
         "type": "UsagePoint",
         "id": 2
        }
       }
      },
      "ReportUsageResponse": {
       "fields": {
        "points": {
         "rule": "repeated",
         "type": "UsagePoint",
         "id": 1
        },
        "deployments": {
         "rule": "repeated",
         "type": "Deployment",
         "id": 2
        },
        "latest": {
         "rule": "repeated",
         "type": "LatestUsage",
         "id": 3
        }
       }
      },
      "CopyUsageRequest": {
       "fields": {
        "afterMs": {
         "type": "int64",
         "id": 1
        }
       }
      },
      "UsageSeries": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "points": {
         "rule": "repeated",
         "type": "UsagePoint",
         "id": 2
        }
       }
      },
      "CopyUsageResponse": {
       "fields": {
        "timesMs": {
         "rule": "repeated",
         "type": "int64",
         "id": 1
        },
        "series": {
         "rule": "repeated",
         "type": "UsageSeries",
         "id": 2
        },
        "deployments": {
         "rule": "repeated",
         "type": "Deployment",
         "id": 3
        }
       }
      },
      "RebalanceRequest": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "movesMax": {
         "type": "uint64",
         "id": 2
        },
        "dryRun": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "TaskMoveState": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "serviceName": {
         "type": "string",
         "id": 3
        },
        "slot": {
         "type": "uint64",
         "id": 4
        },
        "fromNodeId": {
         "type": "string",
         "id": 5
        },
        "fromHostname": {
         "type": "string",
         "id": 6
        },
        "toNodeId": {
         "type": "string",
         "id": 7
        },
        "toHostname": {
         "type": "string",
         "id": 8
        },
        "requestedAtMs": {
         "type": "int64",
         "id": 9
        },
        "phase": {
         "type": "Phase",
         "id": 10
        },
        "reason": {
         "type": "string",
         "id": 11
        },
        "successorId": {
         "type": "string",
         "id": 12
        }
       },
       "nested": {
        "Phase": {
         "values": {
          "PHASE_WAITING": 0,
          "PHASE_STARTING": 1,
          "PHASE_DONE": 2,
          "PHASE_GIVEN_UP": 3
         }
        }
       }
      },
      "RebalanceResponse": {
       "fields": {
        "moves": {
         "rule": "repeated",
         "type": "TaskMoveState",
         "id": 1
        }
       }
      },
      "ListMovesRequest": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "ListMovesResponse": {
       "fields": {
        "moves": {
         "rule": "repeated",
         "type": "TaskMoveState",
         "id": 1
        }
       }
      },
      "WhatIfRequest": {
       "fields": {
        "down": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "ServiceFate": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "untouched": {
         "type": "uint64",
         "id": 3
        },
        "moved": {
         "type": "uint64",
         "id": 4
        },
        "lost": {
         "type": "uint64",
         "id": 5
        },
        "explanation": {
         "type": "string",
         "id": 6
        },
        "volumes": {
         "rule": "repeated",
         "type": "string",
         "id": 240
        },
        "preempted": {
         "type": "uint64",
         "id": 540
        },
        "belowMinimum": {
         "type": "string",
         "id": 650
        },
        "keepsMinimum": {
         "type": "bool",
         "id": 651
        },
        "replicas": {
         "rule": "repeated",
         "type": "ReplicaFate",
         "id": 1120
        },
        "needsEviction": {
         "type": "bool",
         "id": 1121
        }
       }
      },
      "ReplicaFate": {
       "fields": {
        "slot": {
         "type": "uint64",
         "id": 1
        },
        "data": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "stops": {
         "type": "bool",
         "id": 3
        },
        "waits": {
         "type": "bool",
         "id": 4
        },
        "isMovable": {
         "type": "bool",
         "id": 5
        },
        "directories": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "mayWait": {
         "type": "bool",
         "id": 7
        }
       }
      },
      "PlanNodeRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "spec": {
         "type": "NodeSpec",
         "id": 2
        }
       }
      },
      "WhatIfResponse": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "ServiceFate",
         "id": 1
        },
        "keepsQuorum": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "ListTasksRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListTasksResponse": {
       "fields": {
        "tasks": {
         "rule": "repeated",
         "type": "Task",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "RemoveTaskRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveTaskResponse": {
       "fields": {}
      },
      "GetNetworkRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "SubnetUsage": {
       "fields": {
        "subnet": {
         "type": "string",
         "id": 1
        },
        "inUse": {
         "type": "uint64",
         "id": 2
        },
        "available": {
         "type": "uint64",
         "id": 3
        },
        "reserved": {
         "type": "uint64",
         "id": 120
        }
       }
      },
      "NetworkPeer": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        },
        "address": {
         "type": "string",
         "id": 3
        }
       }
      },
      "GetNetworkResponse": {
       "fields": {
        "network": {
         "type": "Network",
         "id": 1
        },
        "subnets": {
         "rule": "repeated",
         "type": "SubnetUsage",
         "id": 2
        },
        "peers": {
         "rule": "repeated",
         "type": "NetworkPeer",
         "id": 3
        }
       }
      },
      "ListNetworksRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListNetworksResponse": {
       "fields": {
        "networks": {
         "rule": "repeated",
         "type": "Network",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GetAddressUsageRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "NetworkUsage": {
       "fields": {
        "networkId": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "subnets": {
         "rule": "repeated",
         "type": "SubnetUsage",
         "id": 3
        }
       }
      },
      "GetAddressUsageResponse": {
       "fields": {
        "networks": {
         "rule": "repeated",
         "type": "NetworkUsage",
         "id": 1
        },
        "pools": {
         "rule": "repeated",
         "type": "SubnetUsage",
         "id": 2
        }
       }
      },
      "CreateNetworkRequest": {
       "fields": {
        "spec": {
         "type": "NetworkSpec",
         "id": 1
        }
       }
      },
      "CreateNetworkResponse": {
       "fields": {
        "network": {
         "type": "Network",
         "id": 1
        }
       }
      },
      "SetLabelRequest": {
       "fields": {
        "objects": {
         "rule": "repeated",
         "type": "Target",
         "id": 1
        },
        "key": {
         "type": "string",
         "id": 2
        },
        "value": {
         "type": "string",
         "id": 3
        },
        "seen": {
         "rule": "repeated",
         "type": "string",
         "id": 1800
        }
       },
       "nested": {
        "Target": {
         "fields": {
          "kind": {
           "type": "string",
           "id": 1
          },
          "ref": {
           "type": "string",
           "id": 2
          }
         }
        }
       }
      },
      "SetLabelResponse": {
       "fields": {}
      },
      "UpdateNetworkRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "addSubnets": {
         "rule": "repeated",
         "type": "IpamConfig",
         "id": 2
        }
       }
      },
      "UpdateNetworkResponse": {
       "fields": {
        "network": {
         "type": "Network",
         "id": 1
        }
       }
      },
      "RunningContainers": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "containerIds": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "RemoveNetworkRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "running": {
         "type": "RunningContainers",
         "id": 2
        }
       }
      },
      "RemoveNetworkResponse": {
       "fields": {}
      },
      "GetSecretRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetSecretResponse": {
       "fields": {
        "secret": {
         "type": "Secret",
         "id": 1
        }
       }
      },
      "ListSecretsRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListSecretsResponse": {
       "fields": {
        "secrets": {
         "rule": "repeated",
         "type": "Secret",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateSecretRequest": {
       "fields": {
        "spec": {
         "type": "SecretSpec",
         "id": 1
        }
       }
      },
      "CreateSecretResponse": {
       "fields": {
        "secret": {
         "type": "Secret",
         "id": 1
        }
       }
      },
      "UpdateSecretRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "spec": {
         "type": "SecretSpec",
         "id": 3
        }
       }
      },
      "UpdateSecretResponse": {
       "fields": {
        "secret": {
         "type": "Secret",
         "id": 1
        }
       }
      },
      "RemoveSecretRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveSecretResponse": {
       "fields": {}
      },
      "GetConfigRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetConfigResponse": {
       "fields": {
        "config": {
         "type": "Config",
         "id": 1
        }
       }
      },
      "ListConfigsRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListConfigsResponse": {
       "fields": {
        "configs": {
         "rule": "repeated",
         "type": "Config",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateConfigRequest": {
       "fields": {
        "spec": {
         "type": "ConfigSpec",
         "id": 1
        }
       }
      },
      "CreateConfigResponse": {
       "fields": {
        "config": {
         "type": "Config",
         "id": 1
        }
       }
      },
      "UpdateConfigRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "spec": {
         "type": "ConfigSpec",
         "id": 3
        }
       }
      },
      "UpdateConfigResponse": {
       "fields": {
        "config": {
         "type": "Config",
         "id": 1
        }
       }
      },
      "RemoveConfigRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveConfigResponse": {
       "fields": {}
      },
      "GetVolumeRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetVolumeResponse": {
       "fields": {
        "volume": {
         "type": "Volume",
         "id": 1
        }
       }
      },
      "ListVolumesRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListVolumesResponse": {
       "fields": {
        "volumes": {
         "rule": "repeated",
         "type": "Volume",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateVolumeRequest": {
       "fields": {
        "spec": {
         "type": "VolumeSpec",
         "id": 1
        }
       }
      },
      "CreateVolumeResponse": {
       "fields": {
        "volume": {
         "type": "Volume",
         "id": 1
        }
       }
      },
      "UpdateVolumeRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "spec": {
         "type": "VolumeSpec",
         "id": 3
        }
       }
      },
      "UpdateVolumeResponse": {
       "fields": {
        "volume": {
         "type": "Volume",
         "id": 1
        }
       }
      },
      "RemoveVolumeRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "force": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "RemoveVolumeResponse": {
       "fields": {}
      },
      "GetExtensionRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetExtensionResponse": {
       "fields": {
        "extension": {
         "type": "Extension",
         "id": 1
        }
       }
      },
      "ListExtensionsRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListExtensionsResponse": {
       "fields": {
        "extensions": {
         "rule": "repeated",
         "type": "Extension",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateExtensionRequest": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "description": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateExtensionResponse": {
       "fields": {
        "extension": {
         "type": "Extension",
         "id": 1
        }
       }
      },
      "RemoveExtensionRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveExtensionResponse": {
       "fields": {}
      },
      "GetResourceRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 2
        }
       }
      },
      "GetResourceResponse": {
       "fields": {
        "resource": {
         "type": "Resource",
         "id": 1
        }
       }
      },
      "ListResourcesRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListResourcesResponse": {
       "fields": {
        "resources": {
         "rule": "repeated",
         "type": "Resource",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateResourceRequest": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "kind": {
         "type": "string",
         "id": 2
        },
        "payload": {
         "type": "bytes",
         "id": 3
        }
       }
      },
      "CreateResourceResponse": {
       "fields": {
        "resource": {
         "type": "Resource",
         "id": 1
        }
       }
      },
      "UpdateResourceRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        },
        "annotations": {
         "type": "Annotations",
         "id": 3
        },
        "payload": {
         "type": "bytes",
         "id": 4
        }
       }
      },
      "UpdateResourceResponse": {
       "fields": {
        "resource": {
         "type": "Resource",
         "id": 1
        }
       }
      },
      "RemoveResourceRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveResourceResponse": {
       "fields": {}
      },
      "ServiceTaskCounts": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "desired": {
         "type": "uint64",
         "id": 2
        },
        "running": {
         "type": "uint64",
         "id": 3
        },
        "completed": {
         "type": "uint64",
         "id": 4
        },
        "dependencies": {
         "rule": "repeated",
         "type": "DependencyStatus",
         "id": 210
        },
        "notReady": {
         "type": "uint64",
         "id": 520
        },
        "unguardedShares": {
         "rule": "repeated",
         "type": "string",
         "id": 650
        },
        "dividedDirectories": {
         "rule": "repeated",
         "type": "ReplicaDirectory",
         "id": 900
        },
        "sharedNodeId": {
         "type": "string",
         "id": 901
        },
        "commonShares": {
         "rule": "repeated",
         "type": "string",
         "id": 1752
        },
        "waits": {
         "rule": "repeated",
         "type": "ReplicaWait",
         "id": 1120
        },
        "waitsForImageVolumes": {
         "type": "bool",
         "id": 1121
        }
       }
      },
      "DependencyStatus": {
       "fields": {
        "dependency": {
         "type": "ServiceDependency",
         "id": 1
        },
        "met": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "ListServiceStatusesRequest": {
       "fields": {
        "serviceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "ListServiceStatusesResponse": {
       "fields": {
        "statuses": {
         "rule": "repeated",
         "type": "ServiceTaskCounts",
         "id": 1
        }
       }
      },
      "ListRolloutsRequest": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "updated": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "unchanged": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "waited": {
         "type": "int64",
         "id": 4
        },
        "schedules": {
         "type": "bool",
         "id": 5
        },
        "label": {
         "type": "string",
         "id": 6
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 7
        }
       }
      },
      "ListRolloutsResponse": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "Service",
         "id": 1
        },
        "rollouts": {
         "rule": "repeated",
         "type": "Rollout",
         "id": 2
        }
       }
      },
      "Rollout": {
       "fields": {
        "state": {
         "type": "string",
         "id": 1
        },
        "reason": {
         "type": "string",
         "id": 2
        },
        "isRetried": {
         "type": "bool",
         "id": 3
        },
        "isUndone": {
         "type": "bool",
         "id": 4
        },
        "isComplete": {
         "type": "bool",
         "id": 5
        },
        "done": {
         "type": "uint64",
         "id": 6
        },
        "total": {
         "type": "uint64",
         "id": 7
        },
        "watchMs": {
         "type": "int64",
         "id": 8
        },
        "trouble": {
         "type": "RolloutTrouble",
         "id": 9
        },
        "slots": {
         "rule": "repeated",
         "type": "RolloutSlot",
         "id": 10
        }
       }
      },
      "RolloutTrouble": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "taskId": {
         "type": "string",
         "id": 2
        },
        "text": {
         "type": "string",
         "id": 3
        }
       }
      },
      "RolloutSlot": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "state": {
         "type": "TaskState",
         "id": 2
        },
        "delay": {
         "type": "string",
         "id": 3
        }
       }
      },
      "GetClusterRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "GetClusterResponse": {
       "fields": {
        "cluster": {
         "type": "Cluster",
         "id": 1
        }
       }
      },
      "KeyRotation": {
       "fields": {
        "workerJoinToken": {
         "type": "bool",
         "id": 1
        },
        "managerJoinToken": {
         "type": "bool",
         "id": 2
        },
        "managerUnlockKey": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "UpdateClusterRequest": {
       "fields": {
        "version": {
         "type": "Version",
         "id": 1
        },
        "spec": {
         "type": "ClusterSpec",
         "id": 2
        },
        "rotation": {
         "type": "KeyRotation",
         "id": 3
        }
       }
      },
      "UpdateClusterResponse": {
       "fields": {
        "cluster": {
         "type": "Cluster",
         "id": 1
        }
       }
      },
      "CreateJoinTokenRequest": {
       "fields": {
        "spec": {
         "type": "JoinTokenSpec",
         "id": 1
        },
        "lifetimeNs": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "CreateJoinTokenResponse": {
       "fields": {
        "joinToken": {
         "type": "JoinToken",
         "id": 1
        },
        "token": {
         "type": "string",
         "id": 2
        }
       }
      },
      "ListJoinTokensRequest": {
       "fields": {
        "filter": {
         "type": "ListFilter",
         "id": 1
        },
        "page": {
         "type": "Page",
         "id": 2
        },
        "consistency": {
         "type": "ReadConsistency",
         "id": 3
        }
       }
      },
      "ListJoinTokensResponse": {
       "fields": {
        "joinTokens": {
         "rule": "repeated",
         "type": "JoinToken",
         "id": 1
        },
        "next": {
         "type": "string",
         "id": 2
        }
       }
      },
      "RemoveJoinTokenRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveJoinTokenResponse": {
       "fields": {}
      },
      "SetIdentityProviderRequest": {
       "fields": {
        "spec": {
         "type": "IdentityProviderSpec",
         "id": 1
        },
        "clientSecret": {
         "type": "string",
         "id": 2
        }
       }
      },
      "SetIdentityProviderResponse": {
       "fields": {}
      },
      "GetIdentityProviderRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "GetIdentityProviderResponse": {
       "fields": {
        "provider": {
         "type": "IdentityProvider",
         "id": 1
        }
       }
      },
      "CreateTeamRequest": {
       "fields": {
        "spec": {
         "type": "TeamSpec",
         "id": 1
        }
       }
      },
      "CreateTeamResponse": {
       "fields": {
        "team": {
         "type": "Team",
         "id": 1
        }
       }
      },
      "ListTeamsRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        },
        "withUsage": {
         "type": "bool",
         "id": 440
        }
       }
      },
      "ListTeamsResponse": {
       "fields": {
        "teams": {
         "rule": "repeated",
         "type": "Team",
         "id": 1
        },
        "usage": {
         "rule": "repeated",
         "type": "TeamUsage",
         "id": 440
        }
       }
      },
      "TeamUsage": {
       "fields": {
        "used": {
         "rule": "repeated",
         "type": "ResourceAmount",
         "id": 1
        }
       }
      },
      "SetQuotaRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "limits": {
         "rule": "repeated",
         "type": "ResourceAmount",
         "id": 2
        }
       }
      },
      "SetQuotaResponse": {
       "fields": {}
      },
      "QuotaForecast": {
       "fields": {
        "team": {
         "type": "string",
         "id": 1
        },
        "resource": {
         "type": "string",
         "id": 2
        },
        "limit": {
         "type": "double",
         "id": 3
        },
        "used": {
         "type": "double",
         "id": 4
        },
        "added": {
         "type": "double",
         "id": 5
        }
       }
      },
      "RemoveTeamRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveTeamResponse": {
       "fields": {}
      },
      "SetRoleBindingRequest": {
       "fields": {
        "spec": {
         "type": "RoleBindingSpec",
         "id": 1
        }
       }
      },
      "SetRoleBindingResponse": {
       "fields": {}
      },
      "ListRoleBindingsRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "ListRoleBindingsResponse": {
       "fields": {
        "bindings": {
         "rule": "repeated",
         "type": "RoleBinding",
         "id": 1
        }
       }
      },
      "CreateAccessTokenRequest": {
       "fields": {
        "spec": {
         "type": "AccessTokenSpec",
         "id": 1
        },
        "digest": {
         "type": "string",
         "id": 2
        },
        "lifetimeMs": {
         "type": "int64",
         "id": 3
        },
        "replacesId": {
         "type": "string",
         "id": 4
        },
        "binds": {
         "type": "RoleGrant",
         "id": 450
        },
        "creator": {
         "type": "TokenCreator",
         "id": 1810
        }
       }
      },
      "CreateAccessTokenResponse": {
       "fields": {
        "token": {
         "type": "AccessToken",
         "id": 1
        }
       }
      },
      "ListAccessTokensRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        },
        "expiredViewers": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "ListAccessTokensResponse": {
       "fields": {
        "tokens": {
         "rule": "repeated",
         "type": "AccessToken",
         "id": 1
        }
       }
      },
      "RemoveAccessTokenRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveAccessTokenResponse": {
       "fields": {}
      },
      "TouchSessionRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        }
       }
      },
      "TouchSessionResponse": {
       "fields": {}
      },
      "RemoveSubjectRequest": {
       "fields": {
        "subject": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveSubjectResponse": {
       "fields": {}
      },
      "SetAccessPortRequest": {
       "fields": {
        "setting": {
         "type": "AccessPort",
         "id": 1
        }
       }
      },
      "SetAccessPortResponse": {
       "fields": {}
      },
      "GetAccessPortRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "GetAccessPortResponse": {
       "fields": {
        "setting": {
         "type": "AccessPort",
         "id": 1
        },
        "addresses": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "pin": {
         "type": "string",
         "id": 3
        }
       }
      },
      "GetTokenHolderRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        },
        "digest": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GetTokenHolderResponse": {
       "fields": {
        "token": {
         "type": "AccessToken",
         "id": 1
        },
        "grants": {
         "rule": "repeated",
         "type": "RoleGrant",
         "id": 2
        }
       }
      },
      "CreateReceiverRequest": {
       "fields": {
        "spec": {
         "type": "ReceiverSpec",
         "id": 1
        },
        "url": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CreateReceiverResponse": {
       "fields": {
        "receiver": {
         "type": "Receiver",
         "id": 1
        }
       }
      },
      "ListKeptImagesRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "ListVolumeCopiesRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        },
        "team": {
         "type": "string",
         "id": 2
        }
       }
      },
      "ListVolumeCopiesResponse": {
       "fields": {
        "copies": {
         "rule": "repeated",
         "type": "VolumeCopy",
         "id": 1
        }
       }
      },
      "GetOffsiteRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "GetOffsiteResponse": {
       "fields": {
        "offsite": {
         "type": "Offsite",
         "id": 1
        }
       },
       "reserved": [
        [
         1200,
         1200
        ]
       ]
      },
      "SetProxyRequest": {
       "fields": {
        "spec": {
         "type": "ProxySpec",
         "id": 1
        },
        "image": {
         "type": "string",
         "id": 2
        },
        "constraints": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "clearsTrustedProxies": {
         "type": "bool",
         "id": 1300
        },
        "endsProxyProtocol": {
         "type": "bool",
         "id": 1301
        }
       }
      },
      "SetProxyResponse": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "GetProxyRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "SiteState": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "path": {
         "type": "string",
         "id": 2
        },
        "serviceId": {
         "type": "string",
         "id": 3
        },
        "serviceName": {
         "type": "string",
         "id": 4
        },
        "port": {
         "type": "uint32",
         "id": 5
        },
        "isServed": {
         "type": "bool",
         "id": 6
        },
        "expiresAtMs": {
         "type": "int64",
         "id": 7
        },
        "problem": {
         "type": "SiteProblem",
         "id": 8
        },
        "lacksOnlyTask": {
         "type": "bool",
         "id": 9
        },
        "awaitsVisit": {
         "type": "bool",
         "id": 1220
        },
        "urlPort": {
         "type": "uint32",
         "id": 1240
        },
        "maintenanceSinceMs": {
         "type": "int64",
         "id": 1241
        },
        "isStopped": {
         "type": "bool",
         "id": 1290
        },
        "isAtZero": {
         "type": "bool",
         "id": 1291
        },
        "password": {
         "type": "SiteProtection",
         "id": 1300
        },
        "allow": {
         "type": "SiteProtection",
         "id": 1301
        },
        "hasTls": {
         "type": "bool",
         "id": 1333
        }
       }
      },
      "SiteProtection": {
       "fields": {
        "values": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "inheritedFrom": {
         "type": "string",
         "id": 2
        }
       }
      },
      "SetMaintenanceRequest": {
       "fields": {
        "target": {
         "type": "string",
         "id": 1
        },
        "isOn": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "SetMaintenanceResponse": {
       "fields": {
        "sites": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "PortClash": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "text": {
         "type": "string",
         "id": 2
        },
        "next": {
         "type": "string",
         "id": 3
        }
       }
      },
      "GetProxyResponse": {
       "fields": {
        "proxy": {
         "type": "Proxy",
         "id": 1
        },
        "sites": {
         "rule": "repeated",
         "type": "SiteState",
         "id": 2
        },
        "portClashes": {
         "rule": "repeated",
         "type": "PortClash",
         "id": 1240
        },
        "closedPorts": {
         "rule": "repeated",
         "type": "PortClash",
         "id": 1520
        }
       }
      },
      "CheckProxyAccountRequest": {
       "fields": {}
      },
      "CheckProxyAccountResponse": {
       "fields": {
        "error": {
         "type": "string",
         "id": 1
        },
        "isRefused": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "RenewSitesRequest": {
       "fields": {
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "RenewSitesResponse": {
       "fields": {
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "skipped": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "ListRenewalsRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "SiteRenewal": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "isDone": {
         "type": "bool",
         "id": 2
        },
        "error": {
         "type": "string",
         "id": 3
        },
        "expiresAtMs": {
         "type": "int64",
         "id": 4
        }
       }
      },
      "ListRenewalsResponse": {
       "fields": {
        "renewals": {
         "rule": "repeated",
         "type": "SiteRenewal",
         "id": 1
        }
       }
      },
      "GrantDomainsRequest": {
       "fields": {
        "team": {
         "type": "string",
         "id": 1
        },
        "add": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "remove": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       }
      },
      "GrantDomainsResponse": {
       "fields": {}
      },
      "ListDataOperationsRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "ListDataOperationsResponse": {
       "fields": {
        "operations": {
         "rule": "repeated",
         "type": "DataOperation",
         "id": 1
        }
       }
      },
      "ListKeptImagesResponse": {
       "fields": {
        "images": {
         "rule": "repeated",
         "type": "KeptImage",
         "id": 1
        }
       }
      },
      "ListReceiversRequest": {
       "fields": {
        "consistency": {
         "type": "ReadConsistency",
         "id": 1
        }
       }
      },
      "ListReceiversResponse": {
       "fields": {
        "receivers": {
         "rule": "repeated",
         "type": "Receiver",
         "id": 1
        }
       }
      },
      "RemoveReceiverRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "RemoveReceiverResponse": {
       "fields": {}
      },
      "TestReceiverRequest": {
       "fields": {
        "ref": {
         "type": "string",
         "id": 1
        }
       }
      },
      "TestReceiverResponse": {
       "fields": {
        "error": {
         "type": "string",
         "id": 1
        },
        "host": {
         "type": "string",
         "id": 2
        },
        "remedy": {
         "type": "string",
         "id": 3
        }
       }
      },
      "SetNotifyAddressRequest": {
       "fields": {
        "team": {
         "type": "string",
         "id": 1
        },
        "change": {
         "type": "TeamSpec",
         "id": 2
        },
        "remove": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "SetNotifyAddressResponse": {
       "fields": {}
      },
      "ReadUnlockKeyRequest": {
       "fields": {}
      },
      "ReadUnlockKeyResponse": {
       "fields": {
        "unlockKey": {
         "type": "bytes",
         "id": 1
        }
       }
      },
      "WatchRequest": {
       "fields": {
        "entries": {
         "rule": "repeated",
         "type": "Entry",
         "id": 1
        },
        "resumeFrom": {
         "type": "Version",
         "id": 2
        },
        "includeOldObject": {
         "type": "bool",
         "id": 3
        }
       },
       "nested": {
        "Entry": {
         "fields": {
          "table": {
           "type": "string",
           "id": 1
          },
          "kinds": {
           "rule": "repeated",
           "type": "ChangeKind",
           "id": 2
          },
          "filter": {
           "type": "ListFilter",
           "id": 3
          }
         }
        }
       }
      },
      "WatchEvent": {
       "fields": {
        "kind": {
         "type": "ChangeKind",
         "id": 1
        },
        "object": {
         "type": "StoreObject",
         "id": 2
        },
        "oldObject": {
         "type": "StoreObject",
         "id": 3
        }
       }
      },
      "WatchMessage": {
       "fields": {
        "events": {
         "rule": "repeated",
         "type": "WatchEvent",
         "id": 1
        },
        "version": {
         "type": "Version",
         "id": 2
        }
       }
      },
      "Control": {
       "methods": {
        "GetNode": {
         "requestType": "GetNodeRequest",
         "responseType": "GetNodeResponse"
        },
        "ListNodes": {
         "requestType": "ListNodesRequest",
         "responseType": "ListNodesResponse"
        },
        "UpdateNode": {
         "requestType": "UpdateNodeRequest",
         "responseType": "UpdateNodeResponse"
        },
        "RemoveNode": {
         "requestType": "RemoveNodeRequest",
         "responseType": "RemoveNodeResponse"
        },
        "EvictNodes": {
         "requestType": "EvictNodesRequest",
         "responseType": "EvictNodesResponse"
        },
        "GetService": {
         "requestType": "GetServiceRequest",
         "responseType": "GetServiceResponse"
        },
        "ListServices": {
         "requestType": "ListServicesRequest",
         "responseType": "ListServicesResponse"
        },
        "CreateService": {
         "requestType": "CreateServiceRequest",
         "responseType": "CreateServiceResponse"
        },
        "UpdateService": {
         "requestType": "UpdateServiceRequest",
         "responseType": "UpdateServiceResponse"
        },
        "SteerUpdate": {
         "requestType": "SteerUpdateRequest",
         "responseType": "SteerUpdateResponse"
        },
        "RemoveService": {
         "requestType": "RemoveServiceRequest",
         "responseType": "RemoveServiceResponse"
        },
        "ListStacks": {
         "requestType": "ListStacksRequest",
         "responseType": "ListStacksResponse"
        },
        "ReadStack": {
         "requestType": "ReadStackRequest",
         "responseType": "ReadStackResponse"
        },
        "DeployStack": {
         "requestType": "UpdateStackRequest",
         "responseType": "UpdateStackResponse"
        },
        "GetStackOutcome": {
         "requestType": "UpdateStackRequest",
         "responseType": "UpdateStackResponse"
        },
        "UpdateStack": {
         "requestType": "UpdateStackRequest",
         "responseType": "UpdateStackResponse"
        },
        "RecordIntent": {
         "requestType": "RecordIntentRequest",
         "responseType": "RecordIntentResponse"
        },
        "GetTask": {
         "requestType": "GetTaskRequest",
         "responseType": "GetTaskResponse"
        },
        "ListTasks": {
         "requestType": "ListTasksRequest",
         "responseType": "ListTasksResponse"
        },
        "RemoveTask": {
         "requestType": "RemoveTaskRequest",
         "responseType": "RemoveTaskResponse"
        },
        "ExplainTask": {
         "requestType": "ExplainTaskRequest",
         "responseType": "ExplainTaskResponse"
        },
        "PlanService": {
         "requestType": "PlanServiceRequest",
         "responseType": "PlanServiceResponse"
        },
        "WhatIf": {
         "requestType": "WhatIfRequest",
         "responseType": "WhatIfResponse"
        },
        "PlanNode": {
         "requestType": "PlanNodeRequest",
         "responseType": "WhatIfResponse"
        },
        "ReportUsage": {
         "requestType": "ReportUsageRequest",
         "responseType": "ReportUsageResponse"
        },
        "CopyUsage": {
         "requestType": "CopyUsageRequest",
         "responseType": "CopyUsageResponse"
        },
        "ExplainScale": {
         "requestType": "ExplainScaleRequest",
         "responseType": "ExplainScaleResponse"
        },
        "Rebalance": {
         "requestType": "RebalanceRequest",
         "responseType": "RebalanceResponse"
        },
        "ListMoves": {
         "requestType": "ListMovesRequest",
         "responseType": "ListMovesResponse"
        },
        "GetNetwork": {
         "requestType": "GetNetworkRequest",
         "responseType": "GetNetworkResponse"
        },
        "ListNetworks": {
         "requestType": "ListNetworksRequest",
         "responseType": "ListNetworksResponse"
        },
        "GetAddressUsage": {
         "requestType": "GetAddressUsageRequest",
         "responseType": "GetAddressUsageResponse"
        },
        "CreateNetwork": {
         "requestType": "CreateNetworkRequest",
         "responseType": "CreateNetworkResponse"
        },
        "UpdateNetwork": {
         "requestType": "UpdateNetworkRequest",
         "responseType": "UpdateNetworkResponse"
        },
        "SetLabel": {
         "requestType": "SetLabelRequest",
         "responseType": "SetLabelResponse"
        },
        "RemoveNetwork": {
         "requestType": "RemoveNetworkRequest",
         "responseType": "RemoveNetworkResponse"
        },
        "GetSecret": {
         "requestType": "GetSecretRequest",
         "responseType": "GetSecretResponse"
        },
        "ListSecrets": {
         "requestType": "ListSecretsRequest",
         "responseType": "ListSecretsResponse"
        },
        "CreateSecret": {
         "requestType": "CreateSecretRequest",
         "responseType": "CreateSecretResponse"
        },
        "UpdateSecret": {
         "requestType": "UpdateSecretRequest",
         "responseType": "UpdateSecretResponse"
        },
        "RemoveSecret": {
         "requestType": "RemoveSecretRequest",
         "responseType": "RemoveSecretResponse"
        },
        "GetConfig": {
         "requestType": "GetConfigRequest",
         "responseType": "GetConfigResponse"
        },
        "ListConfigs": {
         "requestType": "ListConfigsRequest",
         "responseType": "ListConfigsResponse"
        },
        "CreateConfig": {
         "requestType": "CreateConfigRequest",
         "responseType": "CreateConfigResponse"
        },
        "UpdateConfig": {
         "requestType": "UpdateConfigRequest",
         "responseType": "UpdateConfigResponse"
        },
        "RemoveConfig": {
         "requestType": "RemoveConfigRequest",
         "responseType": "RemoveConfigResponse"
        },
        "GetVolume": {
         "requestType": "GetVolumeRequest",
         "responseType": "GetVolumeResponse"
        },
        "ListVolumes": {
         "requestType": "ListVolumesRequest",
         "responseType": "ListVolumesResponse"
        },
        "CreateVolume": {
         "requestType": "CreateVolumeRequest",
         "responseType": "CreateVolumeResponse"
        },
        "UpdateVolume": {
         "requestType": "UpdateVolumeRequest",
         "responseType": "UpdateVolumeResponse"
        },
        "RemoveVolume": {
         "requestType": "RemoveVolumeRequest",
         "responseType": "RemoveVolumeResponse"
        },
        "GetExtension": {
         "requestType": "GetExtensionRequest",
         "responseType": "GetExtensionResponse"
        },
        "ListExtensions": {
         "requestType": "ListExtensionsRequest",
         "responseType": "ListExtensionsResponse"
        },
        "CreateExtension": {
         "requestType": "CreateExtensionRequest",
         "responseType": "CreateExtensionResponse"
        },
        "RemoveExtension": {
         "requestType": "RemoveExtensionRequest",
         "responseType": "RemoveExtensionResponse"
        },
        "GetResource": {
         "requestType": "GetResourceRequest",
         "responseType": "GetResourceResponse"
        },
        "ListResources": {
         "requestType": "ListResourcesRequest",
         "responseType": "ListResourcesResponse"
        },
        "CreateResource": {
         "requestType": "CreateResourceRequest",
         "responseType": "CreateResourceResponse"
        },
        "UpdateResource": {
         "requestType": "UpdateResourceRequest",
         "responseType": "UpdateResourceResponse"
        },
        "RemoveResource": {
         "requestType": "RemoveResourceRequest",
         "responseType": "RemoveResourceResponse"
        },
        "ListRollouts": {
         "requestType": "ListRolloutsRequest",
         "responseType": "ListRolloutsResponse"
        },
        "ListServiceStatuses": {
         "requestType": "ListServiceStatusesRequest",
         "responseType": "ListServiceStatusesResponse"
        },
        "ListChanges": {
         "requestType": "ListChangesRequest",
         "responseType": "ListChangesResponse"
        },
        "GetCluster": {
         "requestType": "GetClusterRequest",
         "responseType": "GetClusterResponse"
        },
        "UpdateCluster": {
         "requestType": "UpdateClusterRequest",
         "responseType": "UpdateClusterResponse"
        },
        "ReadUnlockKey": {
         "requestType": "ReadUnlockKeyRequest",
         "responseType": "ReadUnlockKeyResponse"
        },
        "ListJoinTokens": {
         "requestType": "ListJoinTokensRequest",
         "responseType": "ListJoinTokensResponse"
        },
        "CreateJoinToken": {
         "requestType": "CreateJoinTokenRequest",
         "responseType": "CreateJoinTokenResponse"
        },
        "RemoveJoinToken": {
         "requestType": "RemoveJoinTokenRequest",
         "responseType": "RemoveJoinTokenResponse"
        },
        "ListKeptImages": {
         "requestType": "ListKeptImagesRequest",
         "responseType": "ListKeptImagesResponse"
        },
        "GetOffsite": {
         "requestType": "GetOffsiteRequest",
         "responseType": "GetOffsiteResponse"
        },
        "SetProxy": {
         "requestType": "SetProxyRequest",
         "responseType": "SetProxyResponse"
        },
        "SetMaintenance": {
         "requestType": "SetMaintenanceRequest",
         "responseType": "SetMaintenanceResponse"
        },
        "GetProxy": {
         "requestType": "GetProxyRequest",
         "responseType": "GetProxyResponse"
        },
        "CheckProxyAccount": {
         "requestType": "CheckProxyAccountRequest",
         "responseType": "CheckProxyAccountResponse"
        },
        "RenewSites": {
         "requestType": "RenewSitesRequest",
         "responseType": "RenewSitesResponse"
        },
        "ListRenewals": {
         "requestType": "ListRenewalsRequest",
         "responseType": "ListRenewalsResponse"
        },
        "GrantDomains": {
         "requestType": "GrantDomainsRequest",
         "responseType": "GrantDomainsResponse"
        },
        "ListDataOperations": {
         "requestType": "ListDataOperationsRequest",
         "responseType": "ListDataOperationsResponse"
        },
        "ListVolumeCopies": {
         "requestType": "ListVolumeCopiesRequest",
         "responseType": "ListVolumeCopiesResponse"
        },
        "CreateTeam": {
         "requestType": "CreateTeamRequest",
         "responseType": "CreateTeamResponse"
        },
        "ListTeams": {
         "requestType": "ListTeamsRequest",
         "responseType": "ListTeamsResponse"
        },
        "SetQuota": {
         "requestType": "SetQuotaRequest",
         "responseType": "SetQuotaResponse"
        },
        "RemoveTeam": {
         "requestType": "RemoveTeamRequest",
         "responseType": "RemoveTeamResponse"
        },
        "SetRoleBinding": {
         "requestType": "SetRoleBindingRequest",
         "responseType": "SetRoleBindingResponse"
        },
        "ListRoleBindings": {
         "requestType": "ListRoleBindingsRequest",
         "responseType": "ListRoleBindingsResponse"
        },
        "SetIdentityProvider": {
         "requestType": "SetIdentityProviderRequest",
         "responseType": "SetIdentityProviderResponse"
        },
        "GetIdentityProvider": {
         "requestType": "GetIdentityProviderRequest",
         "responseType": "GetIdentityProviderResponse"
        },
        "CreateAccessToken": {
         "requestType": "CreateAccessTokenRequest",
         "responseType": "CreateAccessTokenResponse"
        },
        "ListAccessTokens": {
         "requestType": "ListAccessTokensRequest",
         "responseType": "ListAccessTokensResponse"
        },
        "RemoveAccessToken": {
         "requestType": "RemoveAccessTokenRequest",
         "responseType": "RemoveAccessTokenResponse"
        },
        "TouchSession": {
         "requestType": "TouchSessionRequest",
         "responseType": "TouchSessionResponse"
        },
        "RemoveSubject": {
         "requestType": "RemoveSubjectRequest",
         "responseType": "RemoveSubjectResponse"
        },
        "SetAccessPort": {
         "requestType": "SetAccessPortRequest",
         "responseType": "SetAccessPortResponse"
        },
        "GetAccessPort": {
         "requestType": "GetAccessPortRequest",
         "responseType": "GetAccessPortResponse"
        },
        "GetTokenHolder": {
         "requestType": "GetTokenHolderRequest",
         "responseType": "GetTokenHolderResponse"
        },
        "ListReceivers": {
         "requestType": "ListReceiversRequest",
         "responseType": "ListReceiversResponse"
        },
        "CreateReceiver": {
         "requestType": "CreateReceiverRequest",
         "responseType": "CreateReceiverResponse"
        },
        "RemoveReceiver": {
         "requestType": "RemoveReceiverRequest",
         "responseType": "RemoveReceiverResponse"
        },
        "TestReceiver": {
         "requestType": "TestReceiverRequest",
         "responseType": "TestReceiverResponse"
        },
        "SetNotifyAddress": {
         "requestType": "SetNotifyAddressRequest",
         "responseType": "SetNotifyAddressResponse"
        },
        "Watch": {
         "requestType": "WatchRequest",
         "responseType": "WatchMessage",
         "responseStream": true
        }
       }
      },
      "ForecastLeaveRequest": {
       "fields": {}
      },
      "Leaving": {
       "methods": {
        "ForecastLeave": {
         "requestType": "ForecastLeaveRequest",
         "responseType": "WhatIfResponse"
        }
       }
      },
      "IdentityProviderSpec": {
       "fields": {
        "issuer": {
         "type": "string",
         "id": 1
        },
        "clientId": {
         "type": "string",
         "id": 2
        },
        "origin": {
         "type": "string",
         "id": 3
        },
        "caCert": {
         "type": "string",
         "id": 4
        },
        "groupsClaim": {
         "type": "string",
         "id": 5
        },
        "scopes": {
         "rule": "repeated",
         "type": "string",
         "id": 680
        },
        "clientAuth": {
         "type": "string",
         "id": 681
        },
        "nameClaim": {
         "type": "string",
         "id": 682
        }
       }
      },
      "IdentityProvider": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "IdentityProviderSpec",
         "id": 3
        },
        "clientSecret": {
         "type": "string",
         "id": 4
        }
       }
      },
      "Node": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "NodeSpec",
         "id": 3
        },
        "description": {
         "type": "NodeDescription",
         "id": 4
        },
        "status": {
         "type": "NodeStatus",
         "id": 5
        },
        "managerStatus": {
         "type": "ManagerStatus",
         "id": 6
        },
        "certificate": {
         "type": "Certificate",
         "id": 7
        },
        "role": {
         "type": "NodeRole",
         "id": 8
        },
        "attachments": {
         "rule": "repeated",
         "type": "NetworkAttachment",
         "id": 9
        },
        "vxlanUdpPort": {
         "type": "uint32",
         "id": 10
        },
        "isDrainForced": {
         "type": "bool",
         "id": 650
        },
        "separateDirectories": {
         "rule": "repeated",
         "type": "string",
         "id": 1750
        }
       }
      },
      "Endpoint": {
       "fields": {
        "spec": {
         "type": "EndpointSpec",
         "id": 1
        },
        "ports": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 2
        },
        "virtualIps": {
         "rule": "repeated",
         "type": "VirtualIp",
         "id": 3
        }
       }
      },
      "ReleaseProgress": {
       "fields": {
        "step": {
         "type": "uint32",
         "id": 1
        },
        "stepSinceMs": {
         "type": "int64",
         "id": 2
        },
        "gatesSinceMs": {
         "type": "int64",
         "id": 3
        },
        "waits": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "GateReport": {
       "fields": {
        "gatesSinceMs": {
         "type": "int64",
         "id": 1
        },
        "verdict": {
         "type": "Verdict",
         "id": 2
        },
        "reason": {
         "type": "string",
         "id": 3
        }
       },
       "nested": {
        "Verdict": {
         "values": {
          "VERDICT_UNKNOWN": 0,
          "VERDICT_OPEN": 1,
          "VERDICT_CLOSED": 2
         }
        }
       }
      },
      "UpdateStatus": {
       "fields": {
        "state": {
         "type": "State",
         "id": 1
        },
        "startedAtMs": {
         "type": "int64",
         "id": 2
        },
        "completedAtMs": {
         "type": "int64",
         "id": 3
        },
        "message": {
         "type": "string",
         "id": 4
        },
        "release": {
         "type": "ReleaseProgress",
         "id": 5
        },
        "obstacle": {
         "type": "Obstacle",
         "id": 6
        },
        "hasConverged": {
         "type": "bool",
         "id": 7
        },
        "failure": {
         "type": "string",
         "id": 8
        },
        "failedTaskId": {
         "type": "string",
         "id": 9
        },
        "isChangedSince": {
         "type": "bool",
         "id": 10
        }
       },
       "nested": {
        "State": {
         "values": {
          "STATE_UNKNOWN": 0,
          "STATE_UPDATING": 1,
          "STATE_PAUSED": 2,
          "STATE_COMPLETED": 3,
          "STATE_ROLLBACK_STARTED": 4,
          "STATE_ROLLBACK_PAUSED": 5,
          "STATE_ROLLBACK_COMPLETED": 6
         }
        },
        "Obstacle": {
         "values": {
          "OBSTACLE_NONE": 0,
          "OBSTACLE_DEPENDENCY": 1,
          "OBSTACLE_INIT_STEP": 2
         }
        }
       }
      },
      "JobStatus": {
       "fields": {
        "jobIteration": {
         "type": "Version",
         "id": 1
        },
        "lastExecutionMs": {
         "type": "int64",
         "id": 2
        },
        "isSkipped": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "ServiceRevision": {
       "fields": {
        "number": {
         "type": "uint64",
         "id": 1
        },
        "timeMs": {
         "type": "int64",
         "id": 2
        },
        "askedBy": {
         "type": "Asker",
         "id": 3
        },
        "spec": {
         "type": "bytes",
         "id": 4
        },
        "networks": {
         "keyType": "string",
         "type": "string",
         "id": 5
        }
       }
      },
      "ScaleStep": {
       "fields": {
        "atMs": {
         "type": "int64",
         "id": 1
        },
        "before": {
         "type": "uint64",
         "id": 2
        },
        "after": {
         "type": "uint64",
         "id": 3
        },
        "reason": {
         "type": "string",
         "id": 4
        }
       }
      },
      "LoadScale": {
       "fields": {
        "replicas": {
         "type": "uint64",
         "id": 1
        },
        "steps": {
         "rule": "repeated",
         "type": "ScaleStep",
         "id": 2
        }
       }
      },
      "Service": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "ServiceSpec",
         "id": 3
        },
        "specVersion": {
         "type": "Version",
         "id": 4
        },
        "previousSpec": {
         "type": "ServiceSpec",
         "id": 5
        },
        "previousSpecVersion": {
         "type": "Version",
         "id": 6
        },
        "endpoint": {
         "type": "Endpoint",
         "id": 7
        },
        "updateStatus": {
         "type": "UpdateStatus",
         "id": 8
        },
        "jobStatus": {
         "type": "JobStatus",
         "id": 9
        },
        "pendingDelete": {
         "type": "bool",
         "id": 10
        },
        "revisions": {
         "rule": "repeated",
         "type": "ServiceRevision",
         "id": 20
        },
        "gateReport": {
         "type": "GateReport",
         "id": 21
        },
        "traceparent": {
         "type": "string",
         "id": 22
        },
        "loadScale": {
         "type": "LoadScale",
         "id": 140
        },
        "imported": {
         "type": "Imported",
         "id": 220
        },
        "holds": {
         "rule": "repeated",
         "type": "SlotHold",
         "id": 230
        },
        "backupStatus": {
         "type": "BackupStatus",
         "id": 231
        },
        "isOneOff": {
         "type": "bool",
         "id": 232
        },
        "volumeAccess": {
         "type": "VolumeAccess",
         "id": 430
        },
        "confinedUsers": {
         "rule": "repeated",
         "type": "string",
         "id": 680
        },
        "unconfinedTask": {
         "type": "TaskSpec",
         "id": 681
        },
        "preStart": {
         "type": "PreStartStatus",
         "id": 560
        },
        "stepOf": {
         "type": "string",
         "id": 561
        },
        "drillStatus": {
         "type": "DrillStatus",
         "id": 670
        },
        "backupDamage": {
         "type": "BackupDamage",
         "id": 1331
        },
        "endedProtection": {
         "type": "Https",
         "id": 1332
        },
        "starts": {
         "type": "uint32",
         "id": 1010
        },
        "lastStopTimeoutNs": {
         "type": "OptionalInt64",
         "id": 1012
        },
        "backupScheduleSetAtMs": {
         "type": "int64",
         "id": 1030
        },
        "backupRuleChangedAtMs": {
         "type": "int64",
         "id": 1080
        },
        "sharedBackupAtMs": {
         "type": "int64",
         "id": 1960
        },
        "intent": {
         "type": "ServiceIntent",
         "id": 1450
        }
       }
      },
      "ServiceIntent": {
       "fields": {
        "id": {
         "type": "uint64",
         "id": 1
        },
        "action": {
         "type": "string",
         "id": 2
        },
        "phase": {
         "type": "string",
         "id": 3
        },
        "beganAtMs": {
         "type": "int64",
         "id": 4
        },
        "error": {
         "type": "string",
         "id": 5
        },
        "warning": {
         "type": "string",
         "id": 6
        },
        "askedBy": {
         "type": "Asker",
         "id": 7
        },
        "stopTimeoutNs": {
         "type": "OptionalInt64",
         "id": 8
        },
        "goal": {
         "type": "string",
         "id": 9
        },
        "stack": {
         "type": "string",
         "id": 10
        },
        "label": {
         "type": "string",
         "id": 11
        }
       }
      },
      "PreStartStatus": {
       "fields": {
        "passed": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "digest": {
         "type": "string",
         "id": 2
        },
        "done": {
         "type": "uint32",
         "id": 3
        },
        "jobId": {
         "type": "string",
         "id": 4
        },
        "error": {
         "type": "string",
         "id": 5
        }
       }
      },
      "SlotHold": {
       "fields": {
        "slot": {
         "type": "uint64",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "isReleased": {
         "type": "bool",
         "id": 3
        },
        "isPinned": {
         "type": "bool",
         "id": 660
        }
       }
      },
      "BackupStatus": {
       "fields": {
        "triedAtMs": {
         "type": "int64",
         "id": 1
        },
        "error": {
         "type": "string",
         "id": 2
        },
        "madeAtMs": {
         "type": "int64",
         "id": 3
        },
        "warning": {
         "type": "string",
         "id": 250
        },
        "notCopied": {
         "type": "string",
         "id": 251
        },
        "failingSinceMs": {
         "keyType": "string",
         "type": "uint64",
         "id": 1200
        },
        "keptCounts": {
         "type": "KeptCounts",
         "id": 1201
        },
        "keepers": {
         "keyType": "string",
         "type": "BackupKeepers",
         "id": 1330
        },
        "isOverDefaultLimit": {
         "type": "bool",
         "id": 1450
        },
        "clockSetBackAtMs": {
         "type": "int64",
         "id": 1690
        },
        "setBack": {
         "type": "ClockStep",
         "id": 1820
        }
       }
      },
      "ClockStep": {
       "fields": {
        "fromMs": {
         "type": "int64",
         "id": 1
        },
        "toMs": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "BackupKeepers": {
       "fields": {
        "nodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "backupId": {
         "type": "string",
         "id": 2
        }
       }
      },
      "BackupDamage": {
       "fields": {
        "text": {
         "type": "string",
         "id": 1
        },
        "backupAtMs": {
         "type": "int64",
         "id": 2
        },
        "copies": {
         "rule": "repeated",
         "type": "DamagedCopy",
         "id": 1700
        }
       }
      },
      "DamagedCopy": {
       "fields": {
        "backupId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "text": {
         "type": "string",
         "id": 3
        },
        "obstacle": {
         "type": "string",
         "id": 4
        }
       }
      },
      "KeptCounts": {
       "fields": {
        "last": {
         "type": "uint32",
         "id": 1
        },
        "daily": {
         "type": "uint32",
         "id": 2
        },
        "weekly": {
         "type": "uint32",
         "id": 3
        },
        "monthly": {
         "type": "uint32",
         "id": 4
        }
       }
      },
      "DrillStatus": {
       "fields": {
        "check": {
         "type": "string",
         "id": 1
        },
        "dueSinceMs": {
         "type": "int64",
         "id": 2
        },
        "triedAtMs": {
         "type": "int64",
         "id": 3
        },
        "backupAtMs": {
         "type": "int64",
         "id": 4
        },
        "error": {
         "type": "string",
         "id": 5
        },
        "passedAtMs": {
         "type": "int64",
         "id": 6
        },
        "passedSets": {
         "rule": "repeated",
         "type": "string",
         "id": 7
        },
        "failure": {
         "type": "DrillFailure",
         "id": 8
        },
        "failedSets": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        },
        "offsiteAtMs": {
         "type": "int64",
         "id": 1060
        },
        "wasOffsite": {
         "type": "bool",
         "id": 1061
        },
        "offsiteFailure": {
         "type": "string",
         "id": 1190
        }
       }
      },
      "DrillFailure": {
       "fields": {
        "set": {
         "type": "string",
         "id": 1
        },
        "atMs": {
         "type": "int64",
         "id": 2
        },
        "reason": {
         "type": "string",
         "id": 3
        },
        "exitCode": {
         "type": "int32",
         "id": 4
        },
        "output": {
         "type": "string",
         "id": 5
        }
       }
      },
      "DataOperation": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "kind": {
         "type": "string",
         "id": 3
        },
        "backup": {
         "type": "BackupOperation",
         "id": 4
        },
        "restore": {
         "type": "RestoreOperation",
         "id": 5
        },
        "recovery": {
         "type": "RecoveryOperation",
         "id": 6
        },
        "subject": {
         "type": "string",
         "id": 10
        },
        "serviceId": {
         "type": "string",
         "id": 11
        },
        "teamId": {
         "type": "string",
         "id": 12
        },
        "isForced": {
         "type": "bool",
         "id": 13
        },
        "dueAtMs": {
         "type": "int64",
         "id": 14
        },
        "phase": {
         "type": "Phase",
         "id": 15
        },
        "attempts": {
         "type": "uint32",
         "id": 16
        },
        "untilMs": {
         "type": "int64",
         "id": 17
        },
        "step": {
         "type": "string",
         "id": 18
        },
        "stepSubject": {
         "type": "string",
         "id": 19
        },
        "stepNode": {
         "type": "string",
         "id": 20
        },
        "stepSinceMs": {
         "type": "int64",
         "id": 21
        },
        "stopped": {
         "rule": "repeated",
         "type": "string",
         "id": 22
        },
        "error": {
         "type": "string",
         "id": 23
        },
        "warning": {
         "type": "string",
         "id": 24
        }
       },
       "nested": {
        "Phase": {
         "values": {
          "PHASE_WAITING": 0,
          "PHASE_RUNNING": 1,
          "PHASE_SUCCEEDED": 2,
          "PHASE_FAILED": 3
         }
        }
       }
      },
      "BackupOperation": {
       "fields": {
        "doneSlots": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "requestedBy": {
         "type": "string",
         "id": 1080
        }
       }
      },
      "RestoreOperation": {
       "fields": {
        "slot": {
         "type": "uint64",
         "id": 1
        },
        "latestMs": {
         "type": "int64",
         "id": 2
        },
        "isExact": {
         "type": "bool",
         "id": 3
        },
        "isDone": {
         "type": "bool",
         "id": 4
        },
        "place": {
         "type": "string",
         "id": 1100
        },
        "mayFallBack": {
         "type": "bool",
         "id": 1060
        },
        "stack": {
         "type": "string",
         "id": 1270
        },
        "isUndo": {
         "type": "bool",
         "id": 1271
        },
        "volumes": {
         "rule": "repeated",
         "type": "RestoredVolume",
         "id": 1272
        },
        "uncovered": {
         "rule": "repeated",
         "type": "string",
         "id": 1273
        }
       }
      },
      "RestoredVolume": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        },
        "runtime": {
         "type": "string",
         "id": 3
        },
        "name": {
         "type": "string",
         "id": 4
        },
        "service": {
         "type": "string",
         "id": 5
        },
        "serviceId": {
         "type": "string",
         "id": 6
        },
        "slot": {
         "type": "uint64",
         "id": 7
        },
        "backupId": {
         "type": "string",
         "id": 8
        },
        "source": {
         "type": "string",
         "id": 9
        },
        "dataId": {
         "type": "string",
         "id": 10
        },
        "teamId": {
         "type": "string",
         "id": 11
        },
        "lostNodeId": {
         "type": "string",
         "id": 12
        },
        "before": {
         "type": "VolumeBeforeRestore",
         "id": 13
        },
        "isDone": {
         "type": "bool",
         "id": 14
        },
        "replaced": {
         "type": "string",
         "id": 15
        },
        "imagePath": {
         "type": "string",
         "id": 16
        }
       }
      },
      "VolumeBeforeRestore": {
       "fields": {
        "hasFiles": {
         "type": "bool",
         "id": 1
        },
        "dataId": {
         "type": "string",
         "id": 2
        },
        "replacedNames": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       }
      },
      "RecoveryOperation": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "to": {
         "type": "string",
         "id": 2
        },
        "partial": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "Imported": {
       "fields": {
        "slotNodes": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "completions": {
         "type": "OptionalInt64",
         "id": 2
        }
       }
      },
      "TaskOrigin": {
       "fields": {
        "notBeforeMs": {
         "type": "int64",
         "id": 1
        },
        "restarts": {
         "type": "uint64",
         "id": 2
        },
        "quickFailures": {
         "type": "uint64",
         "id": 3
        },
        "reason": {
         "type": "string",
         "id": 4
        },
        "updateStartedAtMs": {
         "type": "int64",
         "id": 5
        },
        "updateFailedTask": {
         "type": "string",
         "id": 6
        },
        "settledAtMs": {
         "type": "int64",
         "id": 7
        },
        "movedTaskId": {
         "type": "string",
         "id": 8
        },
        "moveRequestedAtMs": {
         "type": "int64",
         "id": 9
        },
        "windowRestarts": {
         "type": "uint64",
         "id": 10
        },
        "windowUsedMs": {
         "type": "int64",
         "id": 11
        },
        "standsInFor": {
         "type": "string",
         "id": 210
        },
        "leftVolumes": {
         "type": "LeftVolumes",
         "id": 211
        },
        "held": {
         "type": "bool",
         "id": 212
        },
        "afterPreemption": {
         "type": "bool",
         "id": 540
        },
        "writtenNodes": {
         "rule": "repeated",
         "type": "LeftVolumes",
         "id": 650
        },
        "waitsFor": {
         "type": "string",
         "id": 651
        },
        "isTrial": {
         "type": "bool",
         "id": 652
        },
        "wasOnlyPrepared": {
         "type": "bool",
         "id": 653
        }
       }
      },
      "LeftVolumes": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        }
       }
      },
      "TaskMove": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "requestedAtMs": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "MoveRefusal": {
       "fields": {
        "requestedAtMs": {
         "type": "int64",
         "id": 1
        },
        "reason": {
         "type": "string",
         "id": 2
        }
       }
      },
      "Task": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "TaskSpec",
         "id": 3
        },
        "specVersion": {
         "type": "Version",
         "id": 4
        },
        "serviceId": {
         "type": "string",
         "id": 5
        },
        "slot": {
         "type": "uint64",
         "id": 6
        },
        "nodeId": {
         "type": "string",
         "id": 7
        },
        "annotations": {
         "type": "Annotations",
         "id": 8
        },
        "serviceAnnotations": {
         "type": "Annotations",
         "id": 9
        },
        "status": {
         "type": "TaskStatus",
         "id": 10
        },
        "desiredState": {
         "type": "TaskState",
         "id": 11
        },
        "networks": {
         "rule": "repeated",
         "type": "NetworkAttachment",
         "id": 12
        },
        "endpoint": {
         "type": "Endpoint",
         "id": 13
        },
        "logDriver": {
         "type": "Driver",
         "id": 14
        },
        "assignedGenericResources": {
         "rule": "repeated",
         "type": "GenericResource",
         "id": 15
        },
        "jobIteration": {
         "type": "Version",
         "id": 16
        },
        "volumes": {
         "rule": "repeated",
         "type": "VolumeAttachment",
         "id": 17
        },
        "origin": {
         "type": "TaskOrigin",
         "id": 18
        },
        "move": {
         "type": "TaskMove",
         "id": 19
        },
        "moveRefusal": {
         "type": "MoveRefusal",
         "id": 20
        },
        "volumeNodeId": {
         "type": "string",
         "id": 21
        },
        "stopGracePeriodNs": {
         "type": "OptionalInt64",
         "id": 22
        },
        "blockedByPredecessor": {
         "type": "bool",
         "id": 23
        },
        "traceparent": {
         "type": "string",
         "id": 24
        },
        "nativeNetworks": {
         "rule": "repeated",
         "type": "Network",
         "id": 210
        },
        "volumeGenerations": {
         "keyType": "string",
         "type": "uint64",
         "id": 670
        },
        "imageVolumeUse": {
         "type": "ImageVolumeUse",
         "id": 812
        },
        "neededImageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 1600
        },
        "writtenMountTargets": {
         "rule": "repeated",
         "type": "string",
         "id": 1670
        },
        "needsAllImageVolumes": {
         "type": "bool",
         "id": 1671
        },
        "volumeUse": {
         "type": "VolumeUse",
         "id": 240
        },
        "volumeWait": {
         "type": "VolumeWait",
         "id": 241
        },
        "orderMs": {
         "type": "int64",
         "id": 340
        },
        "volumeAccess": {
         "type": "VolumeAccess",
         "id": 430
        },
        "confinement": {
         "type": "Confinement",
         "id": 680
        },
        "preemption": {
         "type": "Preemption",
         "id": 540
        },
        "stopsFirst": {
         "type": "bool",
         "id": 650
        },
        "lacksRoom": {
         "type": "bool",
         "id": 651
        },
        "hasOutdatedDirectories": {
         "type": "bool",
         "id": 652
        },
        "recordedImageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 686
        },
        "starts": {
         "type": "uint32",
         "id": 1010
        }
       }
      },
      "Preemption": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "priority": {
         "type": "uint32",
         "id": 2
        }
       }
      },
      "VolumeUse": {
       "values": {
        "VOLUME_USE_NONE": 0,
        "VOLUME_USE_ASSIGNED": 1,
        "VOLUME_USE_STARTED": 2,
        "VOLUME_USE_ENDED": 3
       }
      },
      "ImageVolumeUse": {
       "values": {
        "IMAGE_VOLUME_USE_UNSPECIFIED": 0,
        "IMAGE_VOLUME_USE_KEPT": 1,
        "IMAGE_VOLUME_USE_ANONYMOUS": 2
       }
      },
      "VolumeWait": {
       "values": {
        "VOLUME_WAIT_NONE": 0,
        "VOLUME_WAIT_UNCLEAR": 1,
        "VOLUME_WAIT_LOST": 2,
        "VOLUME_WAIT_SHARED": 3,
        "VOLUME_WAIT_SPLIT": 4,
        "VOLUME_WAIT_UNCONFIRMED": 5
       }
      },
      "VolumeClaim": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "slot": {
         "type": "uint64",
         "id": 2
        },
        "hasLeft": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "KeptImage": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "imageId": {
         "type": "string",
         "id": 3
        },
        "nodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "error": {
         "type": "string",
         "id": 5
        },
        "taggedAtMs": {
         "type": "int64",
         "id": 6
        }
       }
      },
      "Directory": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "isShared": {
         "type": "bool",
         "id": 3
        },
        "node": {
         "type": "LeftVolumes",
         "id": 4
        },
        "shareNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "replicas": {
         "rule": "repeated",
         "type": "ReplicaDirectory",
         "id": 6
        },
        "lastUse": {
         "type": "DirectoryUse",
         "id": 1850
        }
       }
      },
      "DirectoryUse": {
       "fields": {
        "targets": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "imageVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "ReplicaDirectory": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "service": {
         "type": "string",
         "id": 2
        },
        "slot": {
         "type": "uint64",
         "id": 3
        },
        "nodeId": {
         "type": "string",
         "id": 4
        },
        "hostname": {
         "type": "string",
         "id": 5
        }
       }
      },
      "VolumeCopy": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "runtime": {
         "type": "string",
         "id": 3
        },
        "name": {
         "type": "string",
         "id": 4
        },
        "nodeId": {
         "type": "string",
         "id": 5
        },
        "hostname": {
         "type": "string",
         "id": 6
        },
        "state": {
         "type": "State",
         "id": 7
        },
        "claims": {
         "rule": "repeated",
         "type": "VolumeClaim",
         "id": 8
        },
        "unstartedReplicas": {
         "rule": "repeated",
         "type": "string",
         "id": 1672
        },
        "imageVolumesBeside": {
         "rule": "repeated",
         "type": "string",
         "id": 1821
        },
        "formerUsers": {
         "type": "FormerUsers",
         "id": 1900
        },
        "owner": {
         "type": "string",
         "id": 9
        },
        "dataId": {
         "type": "string",
         "id": 10
        },
        "lastUsedAtMs": {
         "type": "int64",
         "id": 11
        },
        "isPresent": {
         "type": "bool",
         "id": 12
        },
        "isEmpty": {
         "type": "bool",
         "id": 13
        },
        "isRemote": {
         "type": "bool",
         "id": 14
        },
        "lostAtMs": {
         "type": "int64",
         "id": 15
        },
        "isLocked": {
         "type": "bool",
         "id": 16
        },
        "instanceId": {
         "type": "string",
         "id": 17
        },
        "teamId": {
         "type": "string",
         "id": 430
        },
        "isShared": {
         "type": "bool",
         "id": 431
        },
        "isBound": {
         "type": "bool",
         "id": 432
        },
        "imagePath": {
         "type": "string",
         "id": 1100
        },
        "restoredVersion": {
         "type": "uint64",
         "id": 670
        },
        "isConfirmed": {
         "type": "bool",
         "id": 671
        },
        "generation": {
         "type": "uint64",
         "id": 672
        },
        "hasGoneBack": {
         "type": "bool",
         "id": 673
        }
       },
       "nested": {
        "State": {
         "values": {
          "STATE_CURRENT": 0,
          "STATE_SUPERSEDED": 1,
          "STATE_LEFT_BEHIND": 2,
          "STATE_INCOMING": 3
         }
        }
       }
      },
      "FormerUsers": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "MountGuard": {
       "fields": {
        "key": {
         "type": "string",
         "id": 1
        },
        "isByMember": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "VolumeAccess": {
       "fields": {
        "guards": {
         "rule": "repeated",
         "type": "MountGuard",
         "id": 1
        },
        "team": {
         "type": "string",
         "id": 2
        },
        "teamId": {
         "type": "string",
         "id": 3
        },
        "owners": {
         "keyType": "string",
         "type": "string",
         "id": 4
        }
       }
      },
      "Network": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "NetworkSpec",
         "id": 3
        },
        "driverState": {
         "type": "Driver",
         "id": 4
        },
        "ipam": {
         "type": "IpamOptions",
         "id": 5
        },
        "pendingDelete": {
         "type": "bool",
         "id": 6
        },
        "ipv6": {
         "type": "bool",
         "id": 80
        }
       }
      },
      "JoinTokens": {
       "fields": {
        "worker": {
         "type": "string",
         "id": 1
        },
        "manager": {
         "type": "string",
         "id": 2
        }
       }
      },
      "JoinToken": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "JoinTokenSpec",
         "id": 3
        },
        "digest": {
         "type": "bytes",
         "id": 4
        },
        "uses": {
         "type": "uint64",
         "id": 5
        }
       }
      },
      "ReceiverSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "heartbeat": {
         "type": "bool",
         "id": 2
        },
        "format": {
         "type": "string",
         "id": 690
        },
        "caCert": {
         "type": "string",
         "id": 691
        },
        "teamUrl": {
         "type": "string",
         "id": 692
        }
       }
      },
      "ReportedFinding": {
       "fields": {
        "code": {
         "type": "string",
         "id": 1
        },
        "level": {
         "type": "string",
         "id": 2
        },
        "subjectKind": {
         "type": "string",
         "id": 3
        },
        "subjectId": {
         "type": "string",
         "id": 4
        },
        "subjectName": {
         "type": "string",
         "id": 5
        },
        "cause": {
         "type": "string",
         "id": 6
        },
        "evidence": {
         "type": "string",
         "id": 7
        },
        "next": {
         "type": "string",
         "id": 8
        },
        "resolved": {
         "type": "bool",
         "id": 9
        },
        "team": {
         "type": "string",
         "id": 690
        }
       }
      },
      "Delivery": {
       "fields": {
        "error": {
         "type": "string",
         "id": 1
        },
        "failures": {
         "type": "uint32",
         "id": 2
        },
        "sinceMs": {
         "type": "int64",
         "id": 3
        },
        "lost": {
         "type": "uint32",
         "id": 690
        }
       }
      },
      "Receiver": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "ReceiverSpec",
         "id": 3
        },
        "url": {
         "type": "string",
         "id": 4
        },
        "host": {
         "type": "string",
         "id": 5
        },
        "open": {
         "rule": "repeated",
         "type": "ReportedFinding",
         "id": 6
        },
        "queue": {
         "rule": "repeated",
         "type": "ReportedFinding",
         "id": 7
        },
        "delivery": {
         "type": "Delivery",
         "id": 8
        }
       }
      },
      "RootRotation": {
       "fields": {
        "caCert": {
         "type": "string",
         "id": 1
        },
        "caKey": {
         "type": "string",
         "id": 2
        },
        "crossSignedCaCert": {
         "type": "string",
         "id": 3
        }
       }
      },
      "RootCa": {
       "fields": {
        "caKey": {
         "type": "string",
         "id": 1
        },
        "caCert": {
         "type": "string",
         "id": 2
        },
        "caCertHash": {
         "type": "string",
         "id": 3
        },
        "joinTokens": {
         "type": "JoinTokens",
         "id": 4
        },
        "rootRotation": {
         "type": "RootRotation",
         "id": 5
        },
        "lastForcedRotation": {
         "type": "uint64",
         "id": 6
        }
       }
      },
      "EncryptionKey": {
       "fields": {
        "subsystem": {
         "type": "string",
         "id": 1
        },
        "algorithm": {
         "type": "string",
         "id": 2
        },
        "key": {
         "type": "bytes",
         "id": 3
        },
        "lamportTime": {
         "type": "uint64",
         "id": 4
        }
       }
      },
      "AccessPort": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "port": {
         "type": "uint32",
         "id": 2
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "certificate": {
         "type": "string",
         "id": 4
        },
        "key": {
         "type": "string",
         "id": 5
        }
       }
      },
      "BlacklistedCertificate": {
       "fields": {
        "expiryMs": {
         "type": "int64",
         "id": 1
        }
       }
      },
      "Cluster": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "ClusterSpec",
         "id": 3
        },
        "rootCa": {
         "type": "RootCa",
         "id": 4
        },
        "networkBootstrapKeys": {
         "rule": "repeated",
         "type": "EncryptionKey",
         "id": 5
        },
        "encryptionKeyLamportClock": {
         "type": "uint64",
         "id": 6
        },
        "blacklistedCertificates": {
         "keyType": "string",
         "type": "BlacklistedCertificate",
         "id": 7
        },
        "unlockKey": {
         "type": "bytes",
         "id": 8
        },
        "fips": {
         "type": "bool",
         "id": 9
        },
        "defaultAddressPool": {
         "rule": "repeated",
         "type": "string",
         "id": 10
        },
        "subnetSize": {
         "type": "uint32",
         "id": 11
        },
        "vxlanUdpPort": {
         "type": "uint32",
         "id": 12
        },
        "accessPort": {
         "type": "AccessPort",
         "id": 450
        },
        "backupScheduleSetAtMs": {
         "type": "int64",
         "id": 1100
        },
        "backupRuleChangedAtMs": {
         "type": "int64",
         "id": 1101
        },
        "backupKey": {
         "type": "string",
         "id": 1290
        },
        "overlayEncryption": {
         "type": "OverlayEncryption",
         "id": 1500
        },
        "damagedBackups": {
         "rule": "repeated",
         "type": "DamagedCopy",
         "id": 1922
        }
       }
      },
      "Secret": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "SecretSpec",
         "id": 3
        },
        "internal": {
         "type": "bool",
         "id": 4
        },
        "isStaged": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "Config": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "ConfigSpec",
         "id": 3
        },
        "isStaged": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "VolumePublishStatus": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "state": {
         "type": "State",
         "id": 2
        },
        "publishContext": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "message": {
         "type": "string",
         "id": 4
        },
        "csiNodeId": {
         "type": "string",
         "id": 5
        }
       },
       "nested": {
        "State": {
         "values": {
          "STATE_PENDING_PUBLISH": 0,
          "STATE_PUBLISHED": 1,
          "STATE_PENDING_NODE_UNPUBLISH": 2,
          "STATE_PENDING_UNPUBLISH": 3
         }
        }
       }
      },
      "VolumeInfo": {
       "fields": {
        "capacityBytes": {
         "type": "int64",
         "id": 1
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "volumeId": {
         "type": "string",
         "id": 3
        },
        "accessibleTopology": {
         "rule": "repeated",
         "type": "Topology",
         "id": 4
        }
       }
      },
      "Volume": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "VolumeSpec",
         "id": 3
        },
        "publishStatus": {
         "rule": "repeated",
         "type": "VolumePublishStatus",
         "id": 4
        },
        "volumeInfo": {
         "type": "VolumeInfo",
         "id": 5
        },
        "pendingDelete": {
         "type": "bool",
         "id": 6
        },
        "maybeMade": {
         "type": "bool",
         "id": 7
        },
        "message": {
         "type": "string",
         "id": 8
        }
       }
      },
      "Extension": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "annotations": {
         "type": "Annotations",
         "id": 3
        },
        "description": {
         "type": "string",
         "id": 4
        }
       }
      },
      "Resource": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "annotations": {
         "type": "Annotations",
         "id": 3
        },
        "kind": {
         "type": "string",
         "id": 4
        },
        "payload": {
         "type": "bytes",
         "id": 5
        }
       }
      },
      "NodeSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "desiredRole": {
         "type": "NodeRole",
         "id": 2
        },
        "membership": {
         "type": "NodeMembership",
         "id": 3
        },
        "availability": {
         "type": "NodeAvailability",
         "id": 4
        }
       }
      },
      "Mount": {
       "fields": {
        "type": {
         "type": "Type",
         "id": 1
        },
        "source": {
         "type": "string",
         "id": 2
        },
        "target": {
         "type": "string",
         "id": 3
        },
        "readOnly": {
         "type": "bool",
         "id": 4
        },
        "consistency": {
         "type": "string",
         "id": 5
        },
        "bind": {
         "type": "BindOptions",
         "id": 6
        },
        "volume": {
         "type": "VolumeOptions",
         "id": 7
        },
        "tmpfs": {
         "type": "TmpfsOptions",
         "id": 8
        }
       },
       "nested": {
        "Type": {
         "values": {
          "TYPE_BIND": 0,
          "TYPE_VOLUME": 1,
          "TYPE_TMPFS": 2,
          "TYPE_NPIPE": 3,
          "TYPE_CLUSTER": 4
         }
        },
        "BindOptions": {
         "fields": {
          "propagation": {
           "type": "string",
           "id": 1
          },
          "nonRecursive": {
           "type": "bool",
           "id": 2
          },
          "createMountpoint": {
           "type": "bool",
           "id": 3
          },
          "readOnlyNonRecursive": {
           "type": "bool",
           "id": 4
          },
          "readOnlyForceRecursive": {
           "type": "bool",
           "id": 5
          }
         }
        },
        "VolumeOptions": {
         "fields": {
          "noCopy": {
           "type": "bool",
           "id": 1
          },
          "labels": {
           "keyType": "string",
           "type": "string",
           "id": 2
          },
          "driver": {
           "type": "Driver",
           "id": 3
          },
          "subpath": {
           "type": "string",
           "id": 4
          }
         }
        },
        "TmpfsOption": {
         "fields": {
          "words": {
           "rule": "repeated",
           "type": "string",
           "id": 1
          }
         }
        },
        "TmpfsOptions": {
         "fields": {
          "sizeBytes": {
           "type": "int64",
           "id": 1
          },
          "mode": {
           "type": "uint32",
           "id": 2
          },
          "options": {
           "rule": "repeated",
           "type": "TmpfsOption",
           "id": 3
          }
         }
        }
       }
      },
      "FileTarget": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "uid": {
         "type": "string",
         "id": 2
        },
        "gid": {
         "type": "string",
         "id": 3
        },
        "mode": {
         "type": "uint32",
         "id": 4
        }
       }
      },
      "RuntimeTarget": {
       "fields": {}
      },
      "SecretReference": {
       "fields": {
        "secretId": {
         "type": "string",
         "id": 1
        },
        "secretName": {
         "type": "string",
         "id": 2
        },
        "file": {
         "type": "FileTarget",
         "id": 3
        }
       }
      },
      "ConfigReference": {
       "oneofs": {
        "target": {
         "oneof": [
          "file",
          "runtime"
         ]
        }
       },
       "fields": {
        "configId": {
         "type": "string",
         "id": 1
        },
        "configName": {
         "type": "string",
         "id": 2
        },
        "file": {
         "type": "FileTarget",
         "id": 3
        },
        "runtime": {
         "type": "RuntimeTarget",
         "id": 4
        }
       }
      },
      "Privileges": {
       "fields": {
        "credentialSpec": {
         "type": "CredentialSpec",
         "id": 1
        },
        "selinuxContext": {
         "type": "SeLinuxContext",
         "id": 2
        },
        "seccomp": {
         "type": "Seccomp",
         "id": 3
        },
        "apparmor": {
         "type": "AppArmor",
         "id": 4
        },
        "noNewPrivileges": {
         "type": "bool",
         "id": 5
        }
       },
       "nested": {
        "CredentialSpec": {
         "oneofs": {
          "source": {
           "oneof": [
            "file",
            "registry",
            "config"
           ]
          }
         },
         "fields": {
          "file": {
           "type": "string",
           "id": 1
          },
          "registry": {
           "type": "string",
           "id": 2
          },
          "config": {
           "type": "string",
           "id": 3
          }
         }
        },
        "SeLinuxContext": {
         "fields": {
          "disable": {
           "type": "bool",
           "id": 1
          },
          "user": {
           "type": "string",
           "id": 2
          },
          "role": {
           "type": "string",
           "id": 3
          },
          "type": {
           "type": "string",
           "id": 4
          },
          "level": {
           "type": "string",
           "id": 5
          }
         }
        },
        "Seccomp": {
         "fields": {
          "mode": {
           "type": "string",
           "id": 1
          },
          "profile": {
           "type": "bytes",
           "id": 2
          }
         }
        },
        "AppArmor": {
         "fields": {
          "mode": {
           "type": "string",
           "id": 1
          }
         }
        }
       }
      },
      "HealthConfig": {
       "fields": {
        "test": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "intervalNs": {
         "type": "int64",
         "id": 2
        },
        "timeoutNs": {
         "type": "int64",
         "id": 3
        },
        "retries": {
         "type": "uint32",
         "id": 4
        },
        "startPeriodNs": {
         "type": "int64",
         "id": 5
        },
        "startIntervalNs": {
         "type": "int64",
         "id": 6
        }
       }
      },
      "DnsConfig": {
       "fields": {
        "nameservers": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "search": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "options": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       }
      },
      "Ulimit": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "soft": {
         "type": "int64",
         "id": 2
        },
        "hard": {
         "type": "int64",
         "id": 3
        }
       }
      },
      "ContainerSpec": {
       "fields": {
        "image": {
         "type": "string",
         "id": 1
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "command": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "args": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "hostname": {
         "type": "string",
         "id": 5
        },
        "env": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "dir": {
         "type": "string",
         "id": 7
        },
        "user": {
         "type": "string",
         "id": 8
        },
        "groups": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        },
        "privileges": {
         "type": "Privileges",
         "id": 10
        },
        "init": {
         "type": "OptionalBool",
         "id": 11
        },
        "tty": {
         "type": "bool",
         "id": 12
        },
        "openStdin": {
         "type": "bool",
         "id": 13
        },
        "readOnly": {
         "type": "bool",
         "id": 14
        },
        "stopSignal": {
         "type": "string",
         "id": 15
        },
        "mounts": {
         "rule": "repeated",
         "type": "Mount",
         "id": 16
        },
        "stopGracePeriodNs": {
         "type": "OptionalInt64",
         "id": 17
        },
        "registryAuth": {
         "type": "string",
         "id": 18
        },
        "secrets": {
         "rule": "repeated",
         "type": "SecretReference",
         "id": 19
        },
        "configs": {
         "rule": "repeated",
         "type": "ConfigReference",
         "id": 20
        },
        "hosts": {
         "rule": "repeated",
         "type": "string",
         "id": 21
        },
        "dnsConfig": {
         "type": "DnsConfig",
         "id": 22
        },
        "healthcheck": {
         "type": "HealthConfig",
         "id": 23
        },
        "isolation": {
         "type": "string",
         "id": 24
        },
        "sysctls": {
         "keyType": "string",
         "type": "string",
         "id": 25
        },
        "capabilityAdd": {
         "rule": "repeated",
         "type": "string",
         "id": 26
        },
        "capabilityDrop": {
         "rule": "repeated",
         "type": "string",
         "id": 27
        },
        "ulimits": {
         "rule": "repeated",
         "type": "Ulimit",
         "id": 28
        },
        "oomScoreAdj": {
         "type": "int64",
         "id": 29
        },
        "devices": {
         "rule": "repeated",
         "type": "string",
         "id": 30
        },
        "privileged": {
         "type": "bool",
         "id": 31
        },
        "ownEngineSocket": {
         "type": "bool",
         "id": 32
        },
        "hostNamespaces": {
         "rule": "repeated",
         "type": "string",
         "id": 33
        },
        "deviceCgroupRules": {
         "rule": "repeated",
         "type": "string",
         "id": 34
        },
        "awaitsAttach": {
         "type": "bool",
         "id": 230
        },
        "postStart": {
         "rule": "repeated",
         "type": "Hook",
         "id": 500
        },
        "preStop": {
         "rule": "repeated",
         "type": "Hook",
         "id": 501
        },
        "secretEnv": {
         "rule": "repeated",
         "type": "string",
         "id": 580
        },
        "sidecarStop": {
         "type": "SidecarStop",
         "id": 502
        },
        "sidecarEssential": {
         "type": "OptionalBool",
         "id": 503
        },
        "writableSecrets": {
         "rule": "repeated",
         "type": "string",
         "id": 640
        },
        "readOnlyDirectories": {
         "rule": "repeated",
         "type": "FileTarget",
         "id": 641
        }
       },
       "nested": {
        "SidecarStop": {
         "values": {
          "SIDECAR_STOP_AUTO": 0,
          "SIDECAR_STOP_BEFORE": 1,
          "SIDECAR_STOP_AFTER": 2
         }
        }
       }
      },
      "Hook": {
       "fields": {
        "command": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "env": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "user": {
         "type": "string",
         "id": 3
        },
        "dir": {
         "type": "string",
         "id": 4
        },
        "privileged": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "ExtraContainer": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "container": {
         "type": "ContainerSpec",
         "id": 2
        },
        "resources": {
         "type": "ResourceRequirements",
         "id": 3
        },
        "logDriver": {
         "type": "Driver",
         "id": 4
        },
        "perReplica": {
         "type": "bool",
         "id": 5
        },
        "noVolumes": {
         "type": "bool",
         "id": 6
        }
       }
      },
      "ProcessSpec": {
       "fields": {
        "command": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "env": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "dir": {
         "type": "string",
         "id": 3
        },
        "user": {
         "type": "string",
         "id": 4
        },
        "stopSignal": {
         "type": "string",
         "id": 5
        },
        "stopGracePeriodNs": {
         "type": "OptionalInt64",
         "id": 6
        },
        "healthcheck": {
         "type": "HealthConfig",
         "id": 7
        },
        "secrets": {
         "rule": "repeated",
         "type": "SecretReference",
         "id": 8
        },
        "configs": {
         "rule": "repeated",
         "type": "ConfigReference",
         "id": 9
        },
        "ulimits": {
         "rule": "repeated",
         "type": "Ulimit",
         "id": 10
        },
        "rootFs": {
         "type": "string",
         "id": 11
        },
        "hostname": {
         "type": "string",
         "id": 12
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 13
        },
        "mounts": {
         "rule": "repeated",
         "type": "Mount",
         "id": 14
        },
        "groups": {
         "rule": "repeated",
         "type": "string",
         "id": 15
        },
        "readOnly": {
         "type": "bool",
         "id": 16
        },
        "sysctls": {
         "keyType": "string",
         "type": "string",
         "id": 17
        },
        "capabilityAdd": {
         "rule": "repeated",
         "type": "string",
         "id": 18
        },
        "capabilityDrop": {
         "rule": "repeated",
         "type": "string",
         "id": 19
        },
        "devices": {
         "rule": "repeated",
         "type": "string",
         "id": 20
        },
        "noNewPrivileges": {
         "type": "bool",
         "id": 21
        },
        "hosts": {
         "rule": "repeated",
         "type": "string",
         "id": 22
        },
        "dnsConfig": {
         "type": "DnsConfig",
         "id": 23
        }
       }
      },
      "AttachmentSpec": {
       "fields": {
        "containerId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "GenericRuntimeSpec": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "typeUrl": {
         "type": "string",
         "id": 2
        },
        "payload": {
         "type": "bytes",
         "id": 3
        }
       }
      },
      "RestartPolicy": {
       "fields": {
        "condition": {
         "type": "Condition",
         "id": 1
        },
        "delayNs": {
         "type": "OptionalInt64",
         "id": 2
        },
        "maxAttempts": {
         "type": "uint64",
         "id": 3
        },
        "windowNs": {
         "type": "OptionalInt64",
         "id": 4
        }
       },
       "nested": {
        "Condition": {
         "values": {
          "CONDITION_NONE": 0,
          "CONDITION_ON_FAILURE": 1,
          "CONDITION_ANY": 2
         }
        }
       }
      },
      "PlacementPreference": {
       "fields": {
        "spreadDescriptor": {
         "type": "string",
         "id": 1
        }
       }
      },
      "Affinity": {
       "fields": {
        "serviceLabel": {
         "type": "string",
         "id": 1
        },
        "apart": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "Placement": {
       "fields": {
        "constraints": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "preferences": {
         "rule": "repeated",
         "type": "PlacementPreference",
         "id": 2
        },
        "platforms": {
         "rule": "repeated",
         "type": "Platform",
         "id": 3
        },
        "maxReplicas": {
         "type": "uint64",
         "id": 4
        },
        "strategy": {
         "type": "PlacementStrategy",
         "id": 5
        },
        "affinities": {
         "rule": "repeated",
         "type": "Affinity",
         "id": 6
        },
        "scheduler": {
         "type": "string",
         "id": 7
        },
        "stickyVolumes": {
         "type": "bool",
         "id": 8
        },
        "sharedDirectories": {
         "type": "bool",
         "id": 650
        },
        "startsEmpty": {
         "type": "bool",
         "id": 651
        }
       }
      },
      "NetworkAttachmentConfig": {
       "fields": {
        "target": {
         "type": "string",
         "id": 1
        },
        "aliases": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "addresses": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "driverOpts": {
         "keyType": "string",
         "type": "string",
         "id": 4
        },
        "nodeNetwork": {
         "type": "string",
         "id": 5
        },
        "forSites": {
         "type": "bool",
         "id": 700
        }
       }
      },
      "TaskSpec": {
       "oneofs": {
        "runtime": {
         "oneof": [
          "container",
          "process",
          "attachment",
          "generic"
         ]
        }
       },
       "fields": {
        "container": {
         "type": "ContainerSpec",
         "id": 1
        },
        "process": {
         "type": "ProcessSpec",
         "id": 2
        },
        "attachment": {
         "type": "AttachmentSpec",
         "id": 3
        },
        "generic": {
         "type": "GenericRuntimeSpec",
         "id": 4
        },
        "resources": {
         "type": "ResourceRequirements",
         "id": 5
        },
        "restart": {
         "type": "RestartPolicy",
         "id": 6
        },
        "placement": {
         "type": "Placement",
         "id": 7
        },
        "logDriver": {
         "type": "Driver",
         "id": 8
        },
        "networks": {
         "rule": "repeated",
         "type": "NetworkAttachmentConfig",
         "id": 9
        },
        "forceUpdate": {
         "type": "uint64",
         "id": 10
        },
        "resourceReferences": {
         "rule": "repeated",
         "type": "string",
         "id": 11
        },
        "sidecars": {
         "rule": "repeated",
         "type": "ExtraContainer",
         "id": 500
        },
        "preStart": {
         "rule": "repeated",
         "type": "ExtraContainer",
         "id": 501
        },
        "readiness": {
         "type": "Probe",
         "id": 520
        },
        "liveness": {
         "type": "Probe",
         "id": 521
        },
        "dataTargets": {
         "rule": "repeated",
         "type": "string",
         "id": 522
        }
       }
      },
      "Probe": {
       "fields": {
        "target": {
         "type": "string",
         "id": 1
        },
        "intervalNs": {
         "type": "int64",
         "id": 2
        },
        "timeoutNs": {
         "type": "int64",
         "id": 3
        },
        "retries": {
         "type": "uint32",
         "id": 4
        },
        "startPeriodNs": {
         "type": "int64",
         "id": 5
        },
        "headers": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "forSites": {
         "type": "bool",
         "id": 700
        }
       }
      },
      "ReplicatedMode": {
       "fields": {
        "replicas": {
         "type": "uint64",
         "id": 1
        }
       }
      },
      "GlobalMode": {
       "fields": {}
      },
      "ReplicatedJobMode": {
       "fields": {
        "maxConcurrent": {
         "type": "uint64",
         "id": 1
        },
        "totalCompletions": {
         "type": "uint64",
         "id": 2
        }
       }
      },
      "GlobalJobMode": {
       "fields": {}
      },
      "UpdateConfig": {
       "fields": {
        "parallelism": {
         "type": "uint64",
         "id": 1
        },
        "delayNs": {
         "type": "int64",
         "id": 2
        },
        "failureAction": {
         "type": "FailureAction",
         "id": 3
        },
        "monitorNs": {
         "type": "OptionalInt64",
         "id": 4
        },
        "maxFailureRatio": {
         "type": "double",
         "id": 5
        },
        "order": {
         "type": "Order",
         "id": 6
        },
        "progressDeadlineNs": {
         "type": "OptionalInt64",
         "id": 7
        }
       },
       "nested": {
        "FailureAction": {
         "values": {
          "FAILURE_ACTION_PAUSE": 0,
          "FAILURE_ACTION_CONTINUE": 1,
          "FAILURE_ACTION_ROLLBACK": 2
         }
        },
        "Order": {
         "values": {
          "ORDER_STOP_FIRST": 0,
          "ORDER_START_FIRST": 1
         }
        }
       }
      },
      "MetricGate": {
       "fields": {
        "url": {
         "type": "string",
         "id": 1
        },
        "comparison": {
         "type": "Comparison",
         "id": 2
        },
        "limit": {
         "type": "double",
         "id": 3
        }
       },
       "nested": {
        "Comparison": {
         "values": {
          "COMPARISON_LESS": 0,
          "COMPARISON_AT_MOST": 1,
          "COMPARISON_GREATER": 2,
          "COMPARISON_AT_LEAST": 3
         }
        }
       }
      },
      "Release": {
       "fields": {
        "steps": {
         "rule": "repeated",
         "type": "Step",
         "id": 1
        },
        "gateCommand": {
         "type": "string",
         "id": 2
        },
        "gateMetric": {
         "type": "MetricGate",
         "id": 3
        },
        "deadlineNs": {
         "type": "int64",
         "id": 4
        }
       },
       "nested": {
        "Wait": {
         "fields": {}
        },
        "Step": {
         "oneofs": {
          "action": {
           "oneof": [
            "perCent",
            "pauseNs",
            "wait"
           ]
          }
         },
         "fields": {
          "perCent": {
           "type": "uint32",
           "id": 1
          },
          "pauseNs": {
           "type": "int64",
           "id": 2
          },
          "wait": {
           "type": "Wait",
           "id": 3
          }
         }
        }
       }
      },
      "EndpointSpec": {
       "fields": {
        "mode": {
         "type": "Mode",
         "id": 1
        },
        "ports": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 2
        }
       },
       "nested": {
        "Mode": {
         "values": {
          "MODE_VIP": 0,
          "MODE_DNSRR": 1
         }
        }
       }
      },
      "ClientPolicy": {
       "fields": {
        "externalPolicy": {
         "type": "ExternalPolicy",
         "id": 1
        },
        "proxyProtocol": {
         "type": "ProxyProtocol",
         "id": 2
        },
        "sessionAffinity": {
         "type": "SessionAffinity",
         "id": 3
        }
       },
       "nested": {
        "ExternalPolicy": {
         "values": {
          "EXTERNAL_POLICY_CLUSTER": 0,
          "EXTERNAL_POLICY_LOCAL": 1
         }
        },
        "ProxyProtocol": {
         "values": {
          "PROXY_PROTOCOL_NONE": 0,
          "PROXY_PROTOCOL_V1": 1,
          "PROXY_PROTOCOL_V2": 2
         }
        },
        "SessionAffinity": {
         "values": {
          "SESSION_AFFINITY_NONE": 0,
          "SESSION_AFFINITY_CLIENT_ADDRESS": 1
         }
        }
       }
      },
      "Schedule": {
       "fields": {
        "cron": {
         "type": "string",
         "id": 1
        },
        "timeZone": {
         "type": "string",
         "id": 2
        },
        "concurrency": {
         "type": "Concurrency",
         "id": 3
        },
        "startingDeadlineNs": {
         "type": "int64",
         "id": 4
        }
       },
       "nested": {
        "Concurrency": {
         "values": {
          "CONCURRENCY_ALLOW": 0,
          "CONCURRENCY_FORBID": 1,
          "CONCURRENCY_REPLACE": 2
         }
        }
       }
      },
      "ServiceDependency": {
       "fields": {
        "serviceName": {
         "type": "string",
         "id": 1
        },
        "condition": {
         "type": "Condition",
         "id": 2
        }
       },
       "nested": {
        "Condition": {
         "values": {
          "CONDITION_STARTED": 0,
          "CONDITION_HEALTHY": 1,
          "CONDITION_COMPLETED": 2
         }
        }
       }
      },
      "ScaleMetric": {
       "fields": {
        "url": {
         "type": "string",
         "id": 1
        },
        "perTask": {
         "type": "double",
         "id": 2
        }
       }
      },
      "Autoscale": {
       "fields": {
        "replicasMin": {
         "type": "uint64",
         "id": 1
        },
        "replicasMax": {
         "type": "uint64",
         "id": 2
        },
        "cpuPerCent": {
         "type": "uint32",
         "id": 3
        },
        "memoryPerCent": {
         "type": "uint32",
         "id": 4
        },
        "dryRun": {
         "type": "bool",
         "id": 5
        },
        "coolDownNs": {
         "type": "int64",
         "id": 6
        },
        "metric": {
         "type": "ScaleMetric",
         "id": 7
        },
        "connectionsPerTask": {
         "type": "uint32",
         "id": 8
        }
       }
      },
      "Grace": {
       "fields": {
        "durationNs": {
         "type": "int64",
         "id": 1
        },
        "forever": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "ServiceSpec": {
       "oneofs": {
        "mode": {
         "oneof": [
          "replicated",
          "global",
          "replicatedJob",
          "globalJob"
         ]
        }
       },
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "task": {
         "type": "TaskSpec",
         "id": 2
        },
        "replicated": {
         "type": "ReplicatedMode",
         "id": 3
        },
        "global": {
         "type": "GlobalMode",
         "id": 4
        },
        "replicatedJob": {
         "type": "ReplicatedJobMode",
         "id": 5
        },
        "globalJob": {
         "type": "GlobalJobMode",
         "id": 6
        },
        "update": {
         "type": "UpdateConfig",
         "id": 7
        },
        "rollback": {
         "type": "UpdateConfig",
         "id": 8
        },
        "endpoint": {
         "type": "EndpointSpec",
         "id": 9
        },
        "schedule": {
         "type": "Schedule",
         "id": 10
        },
        "dependsOn": {
         "rule": "repeated",
         "type": "ServiceDependency",
         "id": 11
        },
        "networksBesideTask": {
         "type": "bool",
         "id": 12
        },
        "release": {
         "type": "Release",
         "id": 13
        },
        "clientPolicy": {
         "type": "ClientPolicy",
         "id": 100
        },
        "autoscale": {
         "type": "Autoscale",
         "id": 140
        },
        "replaceAfter": {
         "type": "Grace",
         "id": 210
        },
        "volumeBackup": {
         "type": "VolumeBackup",
         "id": 230
        },
        "priority": {
         "type": "uint32",
         "id": 540
        },
        "preemptible": {
         "type": "bool",
         "id": 541
        },
        "minAvailable": {
         "type": "uint32",
         "id": 650
        },
        "needsNoBackup": {
         "type": "bool",
         "id": 660
        },
        "https": {
         "type": "Https",
         "id": 700
        },
        "stopped": {
         "type": "bool",
         "id": 1010
        },
        "stopTimeoutNs": {
         "type": "OptionalInt64",
         "id": 1011
        },
        "fixedAddresses": {
         "rule": "repeated",
         "type": "string",
         "id": 940
        }
       }
      },
      "Site": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "path": {
         "type": "string",
         "id": 2
        },
        "port": {
         "type": "uint32",
         "id": 3
        }
       }
      },
      "Https": {
       "fields": {
        "protocol": {
         "type": "Protocol",
         "id": 1280
        },
        "affinity": {
         "type": "Affinity",
         "id": 1281
        },
        "sites": {
         "rule": "repeated",
         "type": "Site",
         "id": 1
        },
        "redirectsWww": {
         "type": "bool",
         "id": 2
        },
        "leavesTls": {
         "type": "bool",
         "id": 1230
        },
        "certificate": {
         "type": "string",
         "id": 3
        },
        "password": {
         "type": "string",
         "id": 1250
        },
        "allow": {
         "rule": "repeated",
         "type": "string",
         "id": 1251
        },
        "compresses": {
         "type": "bool",
         "id": 1252
        },
        "logs": {
         "type": "bool",
         "id": 1253
        },
        "passwordId": {
         "type": "string",
         "id": 1254
        },
        "certificateId": {
         "type": "string",
         "id": 1255
        },
        "hasWildcards": {
         "type": "bool",
         "id": 1256
        }
       },
       "nested": {
        "Protocol": {
         "values": {
          "PROTOCOL_HTTP": 0,
          "PROTOCOL_H2C": 1,
          "PROTOCOL_GRPC": 2,
          "PROTOCOL_HTTPS": 3
         }
        },
        "Affinity": {
         "values": {
          "AFFINITY_NONE": 0,
          "AFFINITY_COOKIE": 1
         }
        }
       }
      },
      "VolumeBackup": {
       "fields": {
        "cron": {
         "type": "string",
         "id": 1
        },
        "timeZone": {
         "type": "string",
         "id": 2
        },
        "keep": {
         "type": "uint32",
         "id": 3
        },
        "command": {
         "type": "string",
         "id": 4
        },
        "stop": {
         "type": "bool",
         "id": 5
        },
        "timeoutNs": {
         "type": "int64",
         "id": 660
        },
        "pause": {
         "type": "bool",
         "id": 661
        },
        "pauseLimitNs": {
         "type": "int64",
         "id": 662
        },
        "check": {
         "type": "string",
         "id": 663
        },
        "keepDaily": {
         "type": "uint32",
         "id": 1080
        },
        "keepWeekly": {
         "type": "uint32",
         "id": 1081
        },
        "keepMonthly": {
         "type": "uint32",
         "id": 1082
        }
       }
      },
      "NetworkSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "driver": {
         "type": "Driver",
         "id": 2
        },
        "ipv6Enabled": {
         "type": "bool",
         "id": 3
        },
        "internal": {
         "type": "bool",
         "id": 4
        },
        "ipam": {
         "type": "IpamOptions",
         "id": 5
        },
        "attachable": {
         "type": "bool",
         "id": 6
        },
        "ingress": {
         "type": "bool",
         "id": 7
        },
        "configFrom": {
         "type": "string",
         "id": 8
        }
       }
      },
      "OrchestrationConfig": {
       "fields": {
        "taskHistoryRetentionLimit": {
         "type": "int64",
         "id": 1
        }
       }
      },
      "RaftConfig": {
       "fields": {
        "snapshotInterval": {
         "type": "uint64",
         "id": 1
        },
        "keepOldSnapshots": {
         "type": "uint64",
         "id": 2
        },
        "logEntriesForSlowFollowers": {
         "type": "uint64",
         "id": 3
        },
        "heartbeatTick": {
         "type": "uint32",
         "id": 4
        },
        "electionTick": {
         "type": "uint32",
         "id": 5
        }
       }
      },
      "DispatcherConfig": {
       "fields": {
        "heartbeatPeriodNs": {
         "type": "int64",
         "id": 1
        }
       }
      },
      "ExternalCa": {
       "fields": {
        "protocol": {
         "type": "string",
         "id": 1
        },
        "url": {
         "type": "string",
         "id": 2
        },
        "options": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "caCert": {
         "type": "string",
         "id": 4
        }
       }
      },
      "CaConfig": {
       "fields": {
        "nodeCertExpiryNs": {
         "type": "int64",
         "id": 1
        },
        "externalCas": {
         "rule": "repeated",
         "type": "ExternalCa",
         "id": 2
        },
        "signingCaCert": {
         "type": "string",
         "id": 3
        },
        "signingCaKey": {
         "type": "string",
         "id": 4
        },
        "forceRotate": {
         "type": "uint64",
         "id": 5
        }
       }
      },
      "TaskDefaults": {
       "fields": {
        "logDriver": {
         "type": "Driver",
         "id": 1
        },
        "strategy": {
         "type": "PlacementStrategy",
         "id": 2
        }
       }
      },
      "RebalanceConfig": {
       "fields": {
        "movesMax": {
         "type": "uint64",
         "id": 1
        },
        "intervalNs": {
         "type": "int64",
         "id": 2
        },
        "warmUpNs": {
         "type": "OptionalInt64",
         "id": 3
        }
       }
      },
      "EncryptionConfig": {
       "fields": {
        "autoLockManagers": {
         "type": "bool",
         "id": 1
        }
       }
      },
      "NodeGraces": {
       "fields": {
        "stateless": {
         "type": "Grace",
         "id": 1
        },
        "stateful": {
         "type": "Grace",
         "id": 2
        },
        "restart": {
         "type": "Grace",
         "id": 3
        },
        "reboot": {
         "type": "Grace",
         "id": 4
        }
       }
      },
      "ClusterSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "orchestration": {
         "type": "OrchestrationConfig",
         "id": 2
        },
        "raft": {
         "type": "RaftConfig",
         "id": 3
        },
        "dispatcher": {
         "type": "DispatcherConfig",
         "id": 4
        },
        "ca": {
         "type": "CaConfig",
         "id": 5
        },
        "taskDefaults": {
         "type": "TaskDefaults",
         "id": 6
        },
        "encryption": {
         "type": "EncryptionConfig",
         "id": 7
        },
        "rebalance": {
         "type": "RebalanceConfig",
         "id": 8
        },
        "graces": {
         "type": "NodeGraces",
         "id": 210
        },
        "volumePolicy": {
         "type": "VolumePolicy",
         "id": 240
        },
        "processAccounts": {
         "rule": "repeated",
         "type": "string",
         "id": 680
        },
        "offsiteMinAgeNs": {
         "type": "OptionalInt64",
         "id": 1080
        },
        "volumeBackup": {
         "type": "VolumeBackup",
         "id": 1100
        },
        "makesNoBackups": {
         "type": "bool",
         "id": 1450
        },
        "startsEmpty": {
         "type": "bool",
         "id": 1200
        },
        "plainOverlays": {
         "type": "bool",
         "id": 1500
        },
        "displayName": {
         "type": "string",
         "id": 1730
        },
        "metrics": {
         "type": "MetricsConfig",
         "id": 1731
        }
       }
      },
      "VolumePolicy": {
       "values": {
        "VOLUME_POLICY_UNSET": 0,
        "VOLUME_POLICY_WAIT": 1
       }
      },
      "SecretSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "data": {
         "type": "bytes",
         "id": 2
        },
        "templating": {
         "type": "Driver",
         "id": 3
        },
        "driver": {
         "type": "Driver",
         "id": 4
        }
       }
      },
      "ConfigSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "data": {
         "type": "bytes",
         "id": 2
        },
        "templating": {
         "type": "Driver",
         "id": 3
        }
       }
      },
      "VolumeAccessMode": {
       "oneofs": {
        "accessType": {
         "oneof": [
          "block",
          "mount"
         ]
        }
       },
       "fields": {
        "scope": {
         "type": "Scope",
         "id": 1
        },
        "sharing": {
         "type": "Sharing",
         "id": 2
        },
        "block": {
         "type": "Block",
         "id": 3
        },
        "mount": {
         "type": "MountAccess",
         "id": 4
        }
       },
       "nested": {
        "Scope": {
         "values": {
          "SCOPE_SINGLE_NODE": 0,
          "SCOPE_MULTI_NODE": 1
         }
        },
        "Sharing": {
         "values": {
          "SHARING_NONE": 0,
          "SHARING_READ_ONLY": 1,
          "SHARING_ONE_WRITER": 2,
          "SHARING_ALL": 3
         }
        },
        "Block": {
         "fields": {}
        },
        "MountAccess": {
         "fields": {
          "fsType": {
           "type": "string",
           "id": 1
          },
          "mountFlags": {
           "rule": "repeated",
           "type": "string",
           "id": 2
          }
         }
        }
       }
      },
      "Topology": {
       "fields": {
        "segments": {
         "keyType": "string",
         "type": "string",
         "id": 1
        }
       }
      },
      "TopologyRequirement": {
       "fields": {
        "requisite": {
         "rule": "repeated",
         "type": "Topology",
         "id": 1
        },
        "preferred": {
         "rule": "repeated",
         "type": "Topology",
         "id": 2
        }
       }
      },
      "VolumeSecret": {
       "fields": {
        "key": {
         "type": "string",
         "id": 1
        },
        "secret": {
         "type": "string",
         "id": 2
        }
       }
      },
      "CapacityRange": {
       "fields": {
        "requiredBytes": {
         "type": "int64",
         "id": 1
        },
        "limitBytes": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "VolumeSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "group": {
         "type": "string",
         "id": 2
        },
        "driver": {
         "type": "Driver",
         "id": 3
        },
        "accessMode": {
         "type": "VolumeAccessMode",
         "id": 4
        },
        "secrets": {
         "rule": "repeated",
         "type": "VolumeSecret",
         "id": 5
        },
        "accessibilityRequirements": {
         "type": "TopologyRequirement",
         "id": 6
        },
        "capacityRange": {
         "type": "CapacityRange",
         "id": 7
        },
        "availability": {
         "type": "NodeAvailability",
         "id": 8
        }
       }
      },
      "JoinTokenSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "role": {
         "type": "NodeRole",
         "id": 2
        },
        "availability": {
         "type": "NodeAvailability",
         "id": 3
        },
        "expiresAtMs": {
         "type": "int64",
         "id": 4
        },
        "usesMax": {
         "type": "uint64",
         "id": 5
        },
        "from": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        }
       }
      },
      "MetricsConfig": {
       "fields": {
        "clients": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "port": {
         "type": "uint32",
         "id": 2
        }
       }
      },
      "OffsiteSpec": {
       "fields": {
        "repository": {
         "type": "string",
         "id": 1
        },
        "password": {
         "type": "string",
         "id": 2
        },
        "env": {
         "keyType": "string",
         "type": "string",
         "id": 3
        }
       }
      },
      "OffsiteStatus": {
       "fields": {
        "copiedAtMs": {
         "type": "int64",
         "id": 1
        },
        "error": {
         "type": "string",
         "id": 2
        },
        "checkedAtMs": {
         "type": "int64",
         "id": 3
        },
        "warning": {
         "type": "string",
         "id": 4
        },
        "imageIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1120
        },
        "isAppendOnly": {
         "type": "bool",
         "id": 1060
        },
        "deletionTriedAtMs": {
         "type": "int64",
         "id": 1061
        },
        "readAtMs": {
         "rule": "repeated",
         "type": "int64",
         "id": 1062
        },
        "damage": {
         "type": "OffsiteDamage",
         "id": 1063
        },
        "repairedAtMs": {
         "type": "int64",
         "id": 1064
        },
        "fullCopies": {
         "rule": "repeated",
         "type": "string",
         "id": 1140
        },
        "snapshotCount": {
         "type": "int64",
         "id": 1141
        },
        "lackingServiceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1334
        }
       }
      },
      "OffsiteDamage": {
       "fields": {
        "foundAtMs": {
         "type": "int64",
         "id": 1
        },
        "cause": {
         "type": "string",
         "id": 2
        },
        "packs": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "isSurveyed": {
         "type": "bool",
         "id": 4
        },
        "readSerial": {
         "type": "int64",
         "id": 5
        },
        "unreadable": {
         "keyType": "string",
         "type": "string",
         "id": 6
        }
       }
      },
      "OffsiteInheritance": {
       "fields": {
        "host": {
         "type": "string",
         "id": 1
        },
        "serial": {
         "type": "int64",
         "id": 2
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       }
      },
      "Offsite": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "OffsiteSpec",
         "id": 3
        },
        "setAtMs": {
         "type": "int64",
         "id": 4
        },
        "status": {
         "type": "OffsiteStatus",
         "id": 5
        },
        "restoredAtMs": {
         "rule": "repeated",
         "type": "int64",
         "id": 6
        },
        "isRestoring": {
         "type": "bool",
         "id": 7
        },
        "inherited": {
         "rule": "repeated",
         "type": "OffsiteInheritance",
         "id": 1060
        }
       }
      },
      "SetOffsiteWork": {
       "fields": {
        "spec": {
         "type": "OffsiteSpec",
         "id": 1
        }
       }
      },
      "CopyOffsiteWork": {
       "fields": {}
      },
      "RestoreImagesWork": {
       "fields": {}
      },
      "OffsiteTreeWork": {
       "fields": {
        "spec": {
         "type": "OffsiteSpec",
         "id": 1
        },
        "host": {
         "type": "string",
         "id": 2
        },
        "tags": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "parentId": {
         "type": "string",
         "id": 4
        },
        "witnessId": {
         "type": "string",
         "id": 5
        }
       }
      },
      "AccountBinding": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "key": {
         "type": "string",
         "id": 2
        }
       }
      },
      "FormerAccount": {
       "fields": {
        "bindingId": {
         "type": "string",
         "id": 1
        },
        "key": {
         "type": "string",
         "id": 2
        }
       }
      },
      "ProxySpec": {
       "fields": {
        "email": {
         "type": "string",
         "id": 1
        },
        "acmeDirectory": {
         "type": "string",
         "id": 2
        },
        "acmeRoots": {
         "type": "string",
         "id": 3
        },
        "binding": {
         "type": "AccountBinding",
         "id": 1270
        },
        "skipsDnsCheck": {
         "type": "bool",
         "id": 4
        },
        "httpPort": {
         "type": "uint32",
         "id": 1240
        },
        "httpsPort": {
         "type": "uint32",
         "id": 1241
        },
        "trustedProxies": {
         "rule": "repeated",
         "type": "string",
         "id": 1230
        },
        "acceptsProxyProtocol": {
         "type": "bool",
         "id": 1231
        }
       }
      },
      "Proxy": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "ProxySpec",
         "id": 3
        },
        "serviceId": {
         "type": "string",
         "id": 4
        },
        "networkId": {
         "type": "string",
         "id": 5
        },
        "setAtMs": {
         "type": "int64",
         "id": 6
        },
        "accountKey": {
         "type": "string",
         "id": 7
        },
        "accountBindingId": {
         "type": "string",
         "id": 1270
        },
        "formerAccounts": {
         "rule": "repeated",
         "type": "FormerAccount",
         "id": 1271
        },
        "caCertificate": {
         "type": "string",
         "id": 8
        },
        "caKey": {
         "type": "string",
         "id": 9
        },
        "status": {
         "type": "ProxyStatus",
         "id": 10
        },
        "maintenance": {
         "rule": "repeated",
         "type": "SiteMaintenance",
         "id": 1240
        }
       }
      },
      "SiteMaintenance": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "path": {
         "type": "string",
         "id": 2
        },
        "serviceId": {
         "type": "string",
         "id": 3
        },
        "owner": {
         "type": "string",
         "id": 4
        },
        "sinceMs": {
         "type": "int64",
         "id": 5
        }
       }
      },
      "ProxyStatus": {
       "fields": {
        "served": {
         "keyType": "string",
         "type": "string",
         "id": 1
        },
        "error": {
         "type": "string",
         "id": 2
        },
        "outdatedCaddy": {
         "type": "string",
         "id": 3
        }
       }
      },
      "CertificateOrder": {
       "fields": {
        "directory": {
         "type": "string",
         "id": 1
        },
        "key": {
         "type": "string",
         "id": 2
        },
        "url": {
         "type": "string",
         "id": 3
        },
        "renewal": {
         "type": "uint32",
         "id": 1270
        }
       }
      },
      "SiteProblem": {
       "fields": {
        "code": {
         "type": "string",
         "id": 1
        },
        "text": {
         "type": "string",
         "id": 2
        },
        "silentAddresses": {
         "rule": "repeated",
         "type": "string",
         "id": 1220
        }
       }
      },
      "SiteVisit": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "routeDigest": {
         "type": "string",
         "id": 2
        },
        "release": {
         "type": "string",
         "id": 3
        },
        "problem": {
         "type": "SiteProblem",
         "id": 4
        },
        "isBroken": {
         "type": "bool",
         "id": 5
        },
        "reachedBy": {
         "type": "string",
         "id": 1293
        },
        "deadEnd": {
         "type": "string",
         "id": 1291
        },
        "deadEndState": {
         "type": "string",
         "id": 1292
        }
       }
      },
      "FormerSite": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "spec": {
         "type": "ServiceSpec",
         "id": 3
        },
        "laterPaths": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        }
       }
      },
      "SiteCertificate": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "chain": {
         "type": "string",
         "id": 3
        },
        "key": {
         "type": "string",
         "id": 4
        },
        "issuer": {
         "type": "string",
         "id": 5
        },
        "expiresAtMs": {
         "type": "int64",
         "id": 6
        },
        "renewAtMs": {
         "type": "int64",
         "id": 7
        },
        "issuedAtMs": {
         "rule": "repeated",
         "type": "int64",
         "id": 1270
        },
        "renewalsAsked": {
         "type": "uint32",
         "id": 1271
        },
        "renewalsFailed": {
         "type": "uint32",
         "id": 1272
        },
        "renewalsDone": {
         "type": "uint32",
         "id": 1273
        },
        "order": {
         "type": "CertificateOrder",
         "id": 8
        },
        "failures": {
         "type": "uint32",
         "id": 9
        },
        "failedAtMs": {
         "type": "int64",
         "id": 10
        },
        "error": {
         "type": "string",
         "id": 11
        },
        "retryAtMs": {
         "type": "int64",
         "id": 12
        },
        "reach": {
         "type": "SiteProblem",
         "id": 13
        },
        "visits": {
         "rule": "repeated",
         "type": "SiteVisit",
         "id": 1220
        },
        "formerSites": {
         "rule": "repeated",
         "type": "FormerSite",
         "id": 1920
        }
       }
      },
      "StackService": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "written": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "inferred": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "formerNames": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        }
       }
      },
      "StackVolume": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "volume": {
         "type": "string",
         "id": 2
        },
        "subpath": {
         "type": "string",
         "id": 3
        },
        "path": {
         "type": "string",
         "id": 4
        }
       }
      },
      "StackNotice": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "subject": {
         "type": "string",
         "id": 2
        },
        "service": {
         "type": "string",
         "id": 3
        },
        "isConfirmed": {
         "type": "bool",
         "id": 4
        },
        "timeMs": {
         "type": "int64",
         "id": 5
        }
       }
      },
      "StackFolder": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "identity": {
         "type": "string",
         "id": 2
        }
       }
      },
      "StackSpec": {
       "fields": {
        "annotations": {
         "type": "Annotations",
         "id": 1
        },
        "isCompose": {
         "type": "bool",
         "id": 2
        },
        "files": {
         "type": "string",
         "id": 3
        },
        "previous": {
         "type": "string",
         "id": 4
        },
        "services": {
         "rule": "repeated",
         "type": "StackService",
         "id": 5
        },
        "volumes": {
         "rule": "repeated",
         "type": "StackVolume",
         "id": 6
        },
        "notices": {
         "rule": "repeated",
         "type": "StackNotice",
         "id": 7
        },
        "folders": {
         "rule": "repeated",
         "type": "StackFolder",
         "id": 8
        },
        "told": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        }
       }
      },
      "StackRelease": {
       "fields": {
        "number": {
         "type": "uint64",
         "id": 1
        },
        "timeMs": {
         "type": "int64",
         "id": 2
        },
        "person": {
         "type": "string",
         "id": 3
        },
        "images": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "state": {
         "type": "string",
         "id": 5
        },
        "reason": {
         "type": "string",
         "id": 6
        },
        "files": {
         "rule": "repeated",
         "type": "string",
         "id": 7
        },
        "returnsTo": {
         "type": "uint64",
         "id": 8
        }
       }
      },
      "Stack": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "meta": {
         "type": "Meta",
         "id": 2
        },
        "spec": {
         "type": "StackSpec",
         "id": 3
        },
        "releases": {
         "rule": "repeated",
         "type": "StackRelease",
         "id": 4
        },
        "removed": {
         "rule": "repeated",
         "type": "ServiceSpec",
         "id": 5
        },
        "previousWriter": {
         "type": "StackWriter",
         "id": 6
        },
        "removedVersions": {
         "keyType": "string",
         "type": "uint64",
         "id": 7
        },
        "areSitesRecorded": {
         "type": "bool",
         "id": 1921
        }
       }
      },
      "StackWriter": {
       "fields": {
        "timeMs": {
         "type": "int64",
         "id": 1
        },
        "person": {
         "type": "string",
         "id": 2
        },
        "configId": {
         "type": "string",
         "id": 3
        },
        "configName": {
         "type": "string",
         "id": 4
        }
       }
      },
      "Passage": {
       "oneofs": {
        "entrance": {
         "oneof": [
          "site",
          "port"
         ]
        }
       },
       "fields": {
        "site": {
         "type": "Site",
         "id": 20
        },
        "port": {
         "type": "PortConfig",
         "id": 21
        },
        "receiverId": {
         "type": "string",
         "id": 22
        },
        "beganAtMs": {
         "type": "int64",
         "id": 23
        },
        "switchedAtMs": {
         "type": "int64",
         "id": 24
        }
       }
      },
      "Handover": {
       "fields": {
        "id": {
         "type": "string",
         "id": 20
        },
        "meta": {
         "type": "Meta",
         "id": 21
        },
        "annotations": {
         "type": "Annotations",
         "id": 22
        },
        "virtualIp": {
         "type": "VirtualIp",
         "id": 23
        },
        "clientPolicy": {
         "type": "ClientPolicy",
         "id": 24
        },
        "passages": {
         "rule": "repeated",
         "type": "Passage",
         "id": 25
        },
        "https": {
         "type": "Https",
         "id": 1250
        }
       }
      },
      "StoreObject": {
       "oneofs": {
        "object": {
         "oneof": [
          "node",
          "service",
          "task",
          "network",
          "cluster",
          "secret",
          "config",
          "volume",
          "extension",
          "resource",
          "joinToken",
          "volumeCopy",
          "receiver",
          "keptImage",
          "team",
          "roleBinding",
          "accessToken",
          "identityProvider",
          "directory",
          "dataOperation",
          "offsite",
          "proxy",
          "siteCertificate",
          "stack",
          "handover"
         ]
        }
       },
       "fields": {
        "node": {
         "type": "Node",
         "id": 1
        },
        "service": {
         "type": "Service",
         "id": 2
        },
        "task": {
         "type": "Task",
         "id": 3
        },
        "network": {
         "type": "Network",
         "id": 4
        },
        "cluster": {
         "type": "Cluster",
         "id": 5
        },
        "secret": {
         "type": "Secret",
         "id": 6
        },
        "config": {
         "type": "Config",
         "id": 7
        },
        "volume": {
         "type": "Volume",
         "id": 8
        },
        "extension": {
         "type": "Extension",
         "id": 9
        },
        "resource": {
         "type": "Resource",
         "id": 10
        },
        "joinToken": {
         "type": "JoinToken",
         "id": 11
        },
        "volumeCopy": {
         "type": "VolumeCopy",
         "id": 12
        },
        "receiver": {
         "type": "Receiver",
         "id": 310
        },
        "keptImage": {
         "type": "KeptImage",
         "id": 400
        },
        "team": {
         "type": "Team",
         "id": 410
        },
        "roleBinding": {
         "type": "RoleBinding",
         "id": 411
        },
        "accessToken": {
         "type": "AccessToken",
         "id": 412
        },
        "identityProvider": {
         "type": "IdentityProvider",
         "id": 460
        },
        "directory": {
         "type": "Directory",
         "id": 650
        },
        "dataOperation": {
         "type": "DataOperation",
         "id": 660
        },
        "offsite": {
         "type": "Offsite",
         "id": 661
        },
        "proxy": {
         "type": "Proxy",
         "id": 700
        },
        "siteCertificate": {
         "type": "SiteCertificate",
         "id": 701
        },
        "stack": {
         "type": "Stack",
         "id": 900
        },
        "handover": {
         "type": "Handover",
         "id": 920
        }
       }
      },
      "ChangeKind": {
       "values": {
        "CHANGE_KIND_UNSPECIFIED": 0,
        "CHANGE_KIND_CREATE": 1,
        "CHANGE_KIND_UPDATE": 2,
        "CHANGE_KIND_REMOVE": 3
       }
      },
      "StoreChange": {
       "fields": {
        "kind": {
         "type": "ChangeKind",
         "id": 1
        },
        "expectedVersion": {
         "type": "uint64",
         "id": 2
        },
        "object": {
         "type": "StoreObject",
         "id": 3
        },
        "removeTable": {
         "type": "string",
         "id": 4
        },
        "removeId": {
         "type": "string",
         "id": 5
        },
        "fields": {
         "rule": "repeated",
         "type": "uint32",
         "id": 6
        }
       }
      },
      "StoreTransaction": {
       "fields": {
        "changes": {
         "rule": "repeated",
         "type": "StoreChange",
         "id": 1
        },
        "leaderTerm": {
         "type": "uint64",
         "id": 2
        },
        "timeMs": {
         "type": "int64",
         "id": 3
        },
        "askedBy": {
         "type": "Asker",
         "id": 10
        },
        "team": {
         "type": "string",
         "id": 490
        }
       }
      },
      "StoreSnapshotChunk": {
       "fields": {
        "index": {
         "type": "uint64",
         "id": 1
        },
        "leaderTerm": {
         "type": "uint64",
         "id": 2
        },
        "objects": {
         "rule": "repeated",
         "type": "StoreObject",
         "id": 3
        },
        "total": {
         "type": "uint64",
         "id": 4
        },
        "last": {
         "type": "bool",
         "id": 5
        },
        "changeHash": {
         "type": "string",
         "id": 10
        }
       }
      },
      "NodeImage": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "tags": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "digests": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "sizeBytes": {
         "type": "int64",
         "id": 4
        },
        "createdAtMs": {
         "type": "int64",
         "id": 5
        },
        "taggedAtMs": {
         "type": "int64",
         "id": 6
        },
        "os": {
         "type": "string",
         "id": 7
        },
        "architecture": {
         "type": "string",
         "id": 8
        },
        "layers": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        },
        "nodeId": {
         "type": "string",
         "id": 10
        },
        "configId": {
         "type": "string",
         "id": 400
        },
        "engineId": {
         "type": "string",
         "id": 401
        }
       }
      },
      "VolumeName": {
       "fields": {
        "runtime": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        }
       }
      },
      "VolumeUser": {
       "fields": {
        "serviceName": {
         "type": "string",
         "id": 1
        },
        "slot": {
         "type": "uint64",
         "id": 2
        },
        "taskId": {
         "type": "string",
         "id": 3
        },
        "hasLeft": {
         "type": "bool",
         "id": 240
        }
       }
      },
      "VolumeTrouble": {
       "values": {
        "VOLUME_TROUBLE_NONE": 0,
        "VOLUME_TROUBLE_LEFT": 1,
        "VOLUME_TROUBLE_UNCLEAR": 2,
        "VOLUME_TROUBLE_DELETED": 3,
        "VOLUME_TROUBLE_NODE_REMOVED": 4,
        "VOLUME_TROUBLE_DIVIDED": 5
       }
      },
      "PruneClass": {
       "values": {
        "PRUNE_CLASS_KEPT": 0,
        "PRUNE_CLASS_OUTDATED": 1,
        "PRUNE_CLASS_UNUSED": 2
       }
      },
      "NodeVolume": {
       "fields": {
        "volume": {
         "type": "VolumeName",
         "id": 1
        },
        "sizeBytes": {
         "type": "int64",
         "id": 2
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "isLocal": {
         "type": "bool",
         "id": 4
        },
        "isMounted": {
         "type": "bool",
         "id": 5
        },
        "isEmpty": {
         "type": "bool",
         "id": 240
        },
        "isRemote": {
         "type": "bool",
         "id": 241
        },
        "instanceId": {
         "type": "string",
         "id": 248
        },
        "bindsDirectory": {
         "type": "bool",
         "id": 650
        },
        "generations": {
         "keyType": "string",
         "type": "uint64",
         "id": 670
        },
        "changedAtMs": {
         "type": "int64",
         "id": 242
        },
        "nodeId": {
         "type": "string",
         "id": 6
        },
        "users": {
         "rule": "repeated",
         "type": "VolumeUser",
         "id": 7
        },
        "record": {
         "type": "VolumeCopy",
         "id": 244
        },
        "isProtected": {
         "type": "bool",
         "id": 245
        },
        "isUnlisted": {
         "type": "bool",
         "id": 246
        },
        "trouble": {
         "type": "VolumeTrouble",
         "id": 247
        },
        "pruneClass": {
         "type": "PruneClass",
         "id": 270
        },
        "rejoinedNodeId": {
         "type": "string",
         "id": 1310
        },
        "isBusy": {
         "type": "bool",
         "id": 1800
        },
        "hasStoppedContainer": {
         "type": "bool",
         "id": 271
        },
        "taskId": {
         "type": "string",
         "id": 260
        },
        "target": {
         "type": "string",
         "id": 261
        }
       }
      },
      "ListImagesWork": {
       "fields": {
        "reference": {
         "type": "string",
         "id": 1
        }
       }
      },
      "ListVolumesWork": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "withSizes": {
         "type": "bool",
         "id": 2
        },
        "node": {
         "type": "string",
         "id": 3
        },
        "recorded": {
         "type": "bool",
         "id": 240
        },
        "troubled": {
         "type": "bool",
         "id": 241
        },
        "partial": {
         "type": "bool",
         "id": 242
        }
       }
      },
      "SaveImageWork": {
       "fields": {
        "image": {
         "type": "NodeImage",
         "id": 1
        },
        "knownLayers": {
         "type": "uint32",
         "id": 2
        }
       }
      },
      "LoadImageWork": {
       "fields": {
        "image": {
         "type": "NodeImage",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "isPushed": {
         "type": "bool",
         "id": 3
        },
        "isBuilt": {
         "type": "bool",
         "id": 330
        },
        "layerSources": {
         "type": "LayerSources",
         "id": 1810
        }
       }
      },
      "LayerSources": {
       "fields": {
        "imageIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "ExistingFiles": {
       "values": {
        "EXISTING_FILES_REFUSE": 0,
        "EXISTING_FILES_SKIP": 1,
        "EXISTING_FILES_REPLACE": 2
       }
      },
      "VolumeWork": {
       "fields": {
        "step": {
         "type": "Step",
         "id": 1
        },
        "volume": {
         "type": "VolumeName",
         "id": 2
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "neededBytes": {
         "type": "int64",
         "id": 4
        },
        "overwrite": {
         "type": "bool",
         "id": 5
        },
        "requireUnmounted": {
         "type": "bool",
         "id": 6
        },
        "seed": {
         "type": "bool",
         "id": 260
        },
        "dropReplaced": {
         "type": "bool",
         "id": 261
        },
        "generation": {
         "type": "uint64",
         "id": 670
        },
        "freezeId": {
         "type": "string",
         "id": 660
        },
        "mark": {
         "type": "string",
         "id": 1040
        },
        "mayStage": {
         "type": "bool",
         "id": 1041
        },
        "existing": {
         "type": "ExistingFiles",
         "id": 1160
        },
        "source": {
         "type": "string",
         "id": 1270
        }
       },
       "nested": {
        "Step": {
         "values": {
          "STEP_PREPARE": 0,
          "STEP_SEND": 1,
          "STEP_RECEIVE": 2,
          "STEP_COMPARE": 3,
          "STEP_REPAIR": 4,
          "STEP_EXPORT": 5,
          "STEP_IMPORT": 6,
          "STEP_COMMIT": 7,
          "STEP_DISCARD": 8,
          "STEP_REMOVE": 9,
          "STEP_FINGERPRINT": 660,
          "STEP_MARK": 1040,
          "STEP_SEND_TREE": 1041,
          "STEP_MERGE": 1160,
          "STEP_PUT_BACK": 1270
         }
        }
       }
      },
      "StoredBackup": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "sizeBytes": {
         "type": "int64",
         "id": 2
        },
        "runtime": {
         "type": "string",
         "id": 3
        },
        "dataId": {
         "type": "string",
         "id": 4
        },
        "sourceNodeId": {
         "type": "string",
         "id": 5
        },
        "sourceHostname": {
         "type": "string",
         "id": 6
        },
        "isEmpty": {
         "type": "bool",
         "id": 7
        },
        "sha256": {
         "type": "string",
         "id": 8
        },
        "nodeId": {
         "type": "string",
         "id": 9
        },
        "hostname": {
         "type": "string",
         "id": 10
        },
        "teamId": {
         "type": "string",
         "id": 430
        },
        "setVolumes": {
         "rule": "repeated",
         "type": "string",
         "id": 660
        },
        "snapshotId": {
         "type": "string",
         "id": 665
        },
        "wasStopped": {
         "type": "bool",
         "id": 1010
        },
        "isIncremental": {
         "type": "bool",
         "id": 1040
        },
        "addedBytes": {
         "type": "int64",
         "id": 1041
        },
        "isUnasked": {
         "type": "bool",
         "id": 1450
        },
        "fullReason": {
         "type": "string",
         "id": 1042
        },
        "damage": {
         "type": "string",
         "id": 1043
        },
        "isDamaged": {
         "type": "bool",
         "id": 1060
        },
        "isInherited": {
         "type": "bool",
         "id": 1061
        },
        "requestedBy": {
         "type": "string",
         "id": 1080
        },
        "keptFor": {
         "type": "string",
         "id": 1081
        },
        "isTreeCopy": {
         "type": "bool",
         "id": 1140
        },
        "stack": {
         "type": "string",
         "id": 1270
        },
        "imagePath": {
         "type": "string",
         "id": 1271
        },
        "isSealed": {
         "type": "bool",
         "id": 1290
        },
        "wasAtRest": {
         "type": "bool",
         "id": 1291
        },
        "constraints": {
         "rule": "repeated",
         "type": "string",
         "id": 1451
        },
        "knowsConstraints": {
         "type": "bool",
         "id": 1452
        }
       }
      },
      "BackupFileWork": {
       "fields": {
        "step": {
         "type": "Step",
         "id": 1
        },
        "backup": {
         "type": "StoredBackup",
         "id": 2
        },
        "offsite": {
         "type": "OffsiteTreeWork",
         "id": 1140
        },
        "treeId": {
         "type": "string",
         "id": 1040
        },
        "replaces": {
         "type": "bool",
         "id": 1700
        },
        "isLast": {
         "type": "bool",
         "id": 1041
        },
        "path": {
         "type": "string",
         "id": 1160
        },
        "service": {
         "type": "string",
         "id": 3
        }
       },
       "nested": {
        "Step": {
         "values": {
          "STEP_LIST": 0,
          "STEP_CHECK_ROOM": 1,
          "STEP_WRITE": 2,
          "STEP_READ": 3,
          "STEP_REMOVE": 4,
          "STEP_WRITE_DRAFT": 5,
          "STEP_FINISH_DRAFT": 6,
          "STEP_DISCARD_DRAFTS": 7,
          "STEP_BEGIN_TREE": 1040,
          "STEP_RECEIVE_TREE": 1041,
          "STEP_FINISH_TREE": 1042,
          "STEP_DISCARD_TREE": 1043,
          "STEP_SEND_TREE": 1044,
          "STEP_LIST_FILES": 1160,
          "STEP_READ_FILES": 1161,
          "STEP_COPY_TREE_OFFSITE": 1140
         }
        }
       }
      },
      "TreePass": {
       "fields": {
        "wantedBytes": {
         "type": "int64",
         "id": 1
        },
        "changed": {
         "type": "uint32",
         "id": 2
        },
        "vanished": {
         "type": "uint32",
         "id": 3
        },
        "failure": {
         "type": "string",
         "id": 4
        }
       }
      },
      "PackArchiveWork": {
       "fields": {
        "exportWork": {
         "type": "VolumeWork",
         "id": 1
        },
        "dataId": {
         "type": "string",
         "id": 2
        },
        "salt": {
         "type": "bytes",
         "id": 3
        },
        "key": {
         "type": "bytes",
         "id": 4
        }
       }
      },
      "UnpackArchiveWork": {
       "fields": {
        "importWork": {
         "type": "VolumeWork",
         "id": 1
        },
        "requireManifest": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "NodeWork": {
       "oneofs": {
        "kind": {
         "oneof": [
          "listImages",
          "saveImage",
          "loadImage",
          "listVolumes",
          "volume",
          "backupFile",
          "freeze",
          "openOffsite",
          "packArchive",
          "unpackArchive",
          "buildImage"
         ]
        }
       },
       "fields": {
        "listImages": {
         "type": "ListImagesWork",
         "id": 1
        },
        "saveImage": {
         "type": "SaveImageWork",
         "id": 2
        },
        "loadImage": {
         "type": "LoadImageWork",
         "id": 3
        },
        "listVolumes": {
         "type": "ListVolumesWork",
         "id": 4
        },
        "volume": {
         "type": "VolumeWork",
         "id": 5
        },
        "backupFile": {
         "type": "BackupFileWork",
         "id": 250
        },
        "freeze": {
         "type": "FreezeWork",
         "id": 660
        },
        "openOffsite": {
         "type": "OffsiteSpec",
         "id": 667
        },
        "packArchive": {
         "type": "PackArchiveWork",
         "id": 665
        },
        "unpackArchive": {
         "type": "UnpackArchiveWork",
         "id": 666
        },
        "buildImage": {
         "type": "BuildImageWork",
         "id": 691
        }
       }
      },
      "DirectWork": {
       "fields": {
        "work": {
         "type": "NodeWork",
         "id": 1
        },
        "grantId": {
         "type": "string",
         "id": 2
        },
        "peerId": {
         "type": "string",
         "id": 3
        },
        "address": {
         "type": "string",
         "id": 4
        }
       }
      },
      "PushImageWork": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "nodes": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "upload": {
         "type": "NodeImage",
         "id": 3
        },
        "toOneNode": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "BuildImageWork": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "options": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "variables": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "url": {
         "type": "string",
         "id": 4
        }
       }
      },
      "MoveWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "slot": {
         "type": "uint64",
         "id": 2
        },
        "node": {
         "type": "string",
         "id": 3
        },
        "overwrite": {
         "type": "bool",
         "id": 4
        },
        "leaveData": {
         "type": "bool",
         "id": 260
        },
        "force": {
         "type": "bool",
         "id": 650
        },
        "from": {
         "type": "string",
         "id": 1800
        }
       }
      },
      "PlanMovesWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "slot": {
         "type": "uint64",
         "id": 2
        },
        "node": {
         "type": "string",
         "id": 3
        },
        "withoutData": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "PlannedMove": {
       "fields": {
        "replicas": {
         "rule": "repeated",
         "type": "VolumeUser",
         "id": 1
        },
        "volumes": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "leavesData": {
         "type": "bool",
         "id": 3
        }
       }
      },
      "LeftData": {
       "fields": {
        "kind": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "serviceName": {
         "type": "string",
         "id": 3
        },
        "slot": {
         "type": "uint64",
         "id": 4
        },
        "reason": {
         "type": "string",
         "id": 5
        }
       }
      },
      "MovesPlan": {
       "fields": {
        "moves": {
         "rule": "repeated",
         "type": "PlannedMove",
         "id": 1
        },
        "left": {
         "rule": "repeated",
         "type": "LeftData",
         "id": 2
        },
        "directories": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "separateDirectories": {
         "rule": "repeated",
         "type": "string",
         "id": 1751
        }
       }
      },
      "UserVolumeWork": {
       "fields": {
        "volume": {
         "type": "VolumeName",
         "id": 1
        },
        "node": {
         "type": "string",
         "id": 2
        },
        "stop": {
         "type": "bool",
         "id": 3
        },
        "command": {
         "type": "string",
         "id": 4
        },
        "overwrite": {
         "type": "bool",
         "id": 5
        },
        "sizeBytes": {
         "type": "int64",
         "id": 6
        },
        "force": {
         "type": "bool",
         "id": 270
        },
        "pruneClass": {
         "type": "PruneClass",
         "id": 271
        },
        "commandTaskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 430
        }
       }
      },
      "ChooseVolumeWork": {
       "fields": {
        "volume": {
         "type": "VolumeName",
         "id": 1
        },
        "node": {
         "type": "string",
         "id": 2
        },
        "service": {
         "type": "string",
         "id": 3
        },
        "slot": {
         "type": "uint64",
         "id": 4
        },
        "empty": {
         "type": "bool",
         "id": 5
        },
        "force": {
         "type": "bool",
         "id": 650
        }
       }
      },
      "ListBackupsWork": {
       "fields": {
        "volume": {
         "type": "string",
         "id": 1
        }
       }
      },
      "StoredBackupWork": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "node": {
         "type": "string",
         "id": 2
        }
       }
      },
      "RecoverWork": {
       "fields": {
        "node": {
         "type": "string",
         "id": 1
        },
        "to": {
         "type": "string",
         "id": 2
        },
        "partial": {
         "type": "bool",
         "id": 3
        },
        "passphrase": {
         "type": "string",
         "id": 4
        }
       }
      },
      "BackUpServiceWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "force": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "RestoreServiceWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "which": {
         "type": "RestoreOperation",
         "id": 2
        },
        "force": {
         "type": "bool",
         "id": 3
        },
        "passphrase": {
         "type": "string",
         "id": 4
        }
       }
      },
      "RestoreDataWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "which": {
         "type": "RestoreOperation",
         "id": 2
        },
        "force": {
         "type": "bool",
         "id": 3
        },
        "passphrase": {
         "type": "string",
         "id": 4
        },
        "planned": {
         "type": "string",
         "id": 5
        },
        "set": {
         "type": "string",
         "id": 6
        }
       }
      },
      "RestorePlan": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "madeAtMs": {
         "type": "int64",
         "id": 2
        },
        "volumes": {
         "rule": "repeated",
         "type": "RestoredVolume",
         "id": 3
        },
        "stopped": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "uncovered": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "warnings": {
         "rule": "repeated",
         "type": "string",
         "id": 6
        },
        "undoneAtMs": {
         "type": "int64",
         "id": 7
        },
        "isUndoable": {
         "type": "bool",
         "id": 8
        }
       }
      },
      "BackUpStackWork": {
       "fields": {
        "stack": {
         "type": "string",
         "id": 1
        },
        "force": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "SetFilesWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "place": {
         "type": "string",
         "id": 2
        },
        "latestMs": {
         "type": "int64",
         "id": 3
        },
        "isExact": {
         "type": "bool",
         "id": 4
        },
        "path": {
         "type": "string",
         "id": 5
        },
        "passphrase": {
         "type": "string",
         "id": 6
        },
        "asArchive": {
         "type": "bool",
         "id": 7
        },
        "existing": {
         "type": "ExistingFiles",
         "id": 8
        }
       }
      },
      "DrillServiceWork": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        }
       }
      },
      "SwarmWork": {
       "oneofs": {
        "kind": {
         "oneof": [
          "listImages",
          "pushImage",
          "listVolumes",
          "move",
          "backup",
          "restore",
          "removeVolume",
          "chooseVolume",
          "listBackups",
          "readBackup",
          "removeBackup",
          "recover",
          "planMoves",
          "backUpService",
          "restoreService",
          "setOffsite",
          "copyOffsite",
          "drillService",
          "readFiles",
          "restoreFiles",
          "fillVolume",
          "buildImage",
          "restoreImages",
          "planRestore",
          "restoreData",
          "backUpStack"
         ]
        }
       },
       "fields": {
        "listImages": {
         "type": "ListImagesWork",
         "id": 1
        },
        "pushImage": {
         "type": "PushImageWork",
         "id": 2
        },
        "listVolumes": {
         "type": "ListVolumesWork",
         "id": 3
        },
        "move": {
         "type": "MoveWork",
         "id": 4
        },
        "backup": {
         "type": "UserVolumeWork",
         "id": 5
        },
        "restore": {
         "type": "UserVolumeWork",
         "id": 6
        },
        "removeVolume": {
         "type": "UserVolumeWork",
         "id": 7
        },
        "chooseVolume": {
         "type": "ChooseVolumeWork",
         "id": 240
        },
        "listBackups": {
         "type": "ListBackupsWork",
         "id": 250
        },
        "readBackup": {
         "type": "StoredBackupWork",
         "id": 251
        },
        "removeBackup": {
         "type": "StoredBackupWork",
         "id": 252
        },
        "recover": {
         "type": "RecoverWork",
         "id": 253
        },
        "planMoves": {
         "type": "PlanMovesWork",
         "id": 260
        },
        "backUpService": {
         "type": "BackUpServiceWork",
         "id": 660
        },
        "restoreService": {
         "type": "RestoreServiceWork",
         "id": 661
        },
        "setOffsite": {
         "type": "SetOffsiteWork",
         "id": 665
        },
        "copyOffsite": {
         "type": "CopyOffsiteWork",
         "id": 666
        },
        "drillService": {
         "type": "DrillServiceWork",
         "id": 670
        },
        "readFiles": {
         "type": "SetFilesWork",
         "id": 1160
        },
        "restoreFiles": {
         "type": "SetFilesWork",
         "id": 1161
        },
        "fillVolume": {
         "type": "UserVolumeWork",
         "id": 690
        },
        "buildImage": {
         "type": "BuildImageWork",
         "id": 691
        },
        "restoreImages": {
         "type": "RestoreImagesWork",
         "id": 1120
        },
        "planRestore": {
         "type": "RestoreDataWork",
         "id": 1270
        },
        "restoreData": {
         "type": "RestoreDataWork",
         "id": 1271
        },
        "backUpStack": {
         "type": "BackUpStackWork",
         "id": 1272
        }
       }
      },
      "SkippedNode": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "reason": {
         "type": "string",
         "id": 2
        }
       },
       "reserved": [
        [
         3,
         3
        ]
       ]
      },
      "Inventory": {
       "fields": {
        "images": {
         "rule": "repeated",
         "type": "NodeImage",
         "id": 1
        },
        "volumes": {
         "rule": "repeated",
         "type": "NodeVolume",
         "id": 2
        },
        "skippedNodes": {
         "rule": "repeated",
         "type": "SkippedNode",
         "id": 3
        },
        "backups": {
         "rule": "repeated",
         "type": "StoredBackup",
         "id": 250
        },
        "hasBackupDir": {
         "type": "bool",
         "id": 251
        },
        "volumeRuntimes": {
         "rule": "repeated",
         "type": "string",
         "id": 240
        },
        "hasRecords": {
         "type": "bool",
         "id": 241
        },
        "plan": {
         "type": "MovesPlan",
         "id": 260
        },
        "treePass": {
         "type": "TreePass",
         "id": 1040
        },
        "restorePlan": {
         "type": "RestorePlan",
         "id": 1270
        }
       }
      },
      "WorkProgress": {
       "fields": {
        "step": {
         "type": "string",
         "id": 1
        },
        "subject": {
         "type": "string",
         "id": 2
        },
        "node": {
         "type": "string",
         "id": 3
        },
        "doneBytes": {
         "type": "int64",
         "id": 4
        },
        "totalBytes": {
         "type": "int64",
         "id": 5
        },
        "message": {
         "type": "string",
         "id": 6
        },
        "backup": {
         "type": "string",
         "id": 250
        },
        "ageMs": {
         "type": "int64",
         "id": 251
        }
       }
      },
      "ObtainImageRequest": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "search": {
         "type": "bool",
         "id": 2
        },
        "image": {
         "type": "string",
         "id": 580
        }
       }
      },
      "ObtainImageResponse": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        }
       }
      },
      "ReleaseBackupsRequest": {
       "fields": {}
      },
      "ReleaseBackupsResponse": {
       "fields": {}
      },
      "NeededVolumesRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        }
       }
      },
      "NeededVolume": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "neededBy": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "UnneededImagesRequest": {
       "fields": {
        "images": {
         "rule": "repeated",
         "type": "NodeImage",
         "id": 1
        }
       }
      },
      "UnneededImagesResponse": {
       "fields": {
        "ids": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "NeededVolumesResponse": {
       "fields": {
        "volumes": {
         "rule": "repeated",
         "type": "NeededVolume",
         "id": 1
        }
       }
      },
      "FreezeWork": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "runtime": {
         "type": "string",
         "id": 3
        },
        "volumes": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "limitNs": {
         "type": "int64",
         "id": 5
        },
        "keepsTraffic": {
         "type": "bool",
         "id": 6
        },
        "otherServiceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1100
        },
        "mayCopy": {
         "type": "bool",
         "id": 1400
        }
       }
      },
      "SessionRequest": {
       "fields": {
        "description": {
         "type": "NodeDescription",
         "id": 1
        },
        "sessionId": {
         "type": "string",
         "id": 2
        },
        "claim": {
         "type": "SessionClaim",
         "id": 320
        }
       }
      },
      "SessionClaim": {
       "fields": {
        "lastSessionId": {
         "type": "string",
         "id": 1
        },
        "isClone": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "ManagerPeer": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "addr": {
         "type": "string",
         "id": 2
        },
        "weight": {
         "type": "uint32",
         "id": 3
        }
       }
      },
      "SessionMessage": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "node": {
         "type": "Node",
         "id": 2
        },
        "managers": {
         "rule": "repeated",
         "type": "ManagerPeer",
         "id": 3
        },
        "rootCa": {
         "type": "string",
         "id": 5
        },
        "term": {
         "type": "uint64",
         "id": 600
        },
        "bindSources": {
         "rule": "repeated",
         "type": "string",
         "id": 650
        },
        "lacksEncryption": {
         "type": "string",
         "id": 1500
        },
        "metrics": {
         "type": "MetricsConfig",
         "id": 1730
        }
       },
       "reserved": [
        [
         4,
         4
        ]
       ]
      },
      "LoadSample": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "atMs": {
         "type": "int64",
         "id": 2
        },
        "cpuNs": {
         "type": "int64",
         "id": 3
        },
        "memoryBytes": {
         "type": "int64",
         "id": 4
        }
       }
      },
      "ServiceConnections": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "count": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "ConnectionCounts": {
       "fields": {
        "services": {
         "rule": "repeated",
         "type": "ServiceConnections",
         "id": 1
        },
        "unknownServiceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        }
       }
      },
      "ClockOffset": {
       "fields": {
        "aheadMs": {
         "type": "sint64",
         "id": 1
        },
        "errorMs": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "SwarmTime": {
       "fields": {
        "leaderMs": {
         "type": "int64",
         "id": 1
        },
        "majorityAheadMs": {
         "type": "sint64",
         "id": 2
        },
        "agreeing": {
         "type": "uint32",
         "id": 3
        },
        "clocks": {
         "type": "uint32",
         "id": 4
        }
       }
      },
      "HeartbeatRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "samples": {
         "rule": "repeated",
         "type": "LoadSample",
         "id": 140
        },
        "connections": {
         "type": "ConnectionCounts",
         "id": 141
        },
        "awaitedServiceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 142
        },
        "volumesDigest": {
         "type": "string",
         "id": 240
        },
        "generationsDigest": {
         "type": "string",
         "id": 670
        },
        "clockOffset": {
         "type": "ClockOffset",
         "id": 340
        }
       }
      },
      "HeartbeatResponse": {
       "fields": {
        "periodNs": {
         "type": "int64",
         "id": 1
        },
        "measuredTaskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 140
        },
        "countsConnections": {
         "type": "bool",
         "id": 141
        },
        "standbySpreadMs": {
         "type": "uint32",
         "id": 600
        },
        "time": {
         "type": "SwarmTime",
         "id": 340
        },
        "cloneAddrs": {
         "rule": "repeated",
         "type": "string",
         "id": 320
        }
       },
       "reserved": [
        [
         210,
         210
        ]
       ]
      },
      "TaskStatusUpdate": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "status": {
         "type": "TaskStatus",
         "id": 2
        }
       }
      },
      "UpdateTaskStatusRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "updates": {
         "rule": "repeated",
         "type": "TaskStatusUpdate",
         "id": 2
        }
       }
      },
      "UpdateTaskStatusResponse": {
       "fields": {
        "holdProgressMs": {
         "type": "uint32",
         "id": 220
        }
       }
      },
      "AssignmentsRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "resumeDigest": {
         "type": "string",
         "id": 600
        }
       }
      },
      "VolumeAssignment": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "volumeId": {
         "type": "string",
         "id": 2
        },
        "driver": {
         "type": "Driver",
         "id": 3
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 4
        },
        "publishContext": {
         "keyType": "string",
         "type": "string",
         "id": 5
        },
        "secrets": {
         "rule": "repeated",
         "type": "VolumeSecret",
         "id": 7
        },
        "accessMode": {
         "type": "VolumeAccessMode",
         "id": 8
        }
       },
       "reserved": [
        [
         6,
         6
        ]
       ]
      },
      "Assignment": {
       "oneofs": {
        "item": {
         "oneof": [
          "task",
          "secret",
          "config",
          "volume"
         ]
        }
       },
       "fields": {
        "task": {
         "type": "Task",
         "id": 1
        },
        "secret": {
         "type": "Secret",
         "id": 2
        },
        "config": {
         "type": "Config",
         "id": 3
        },
        "volume": {
         "type": "VolumeAssignment",
         "id": 5
        }
       },
       "reserved": [
        [
         4,
         4
        ]
       ]
      },
      "AssignmentChange": {
       "fields": {
        "action": {
         "type": "Action",
         "id": 1
        },
        "assignment": {
         "type": "Assignment",
         "id": 2
        }
       },
       "nested": {
        "Action": {
         "values": {
          "ACTION_UPDATE": 0,
          "ACTION_REMOVE": 1
         }
        }
       }
      },
      "AssignmentsMessage": {
       "fields": {
        "type": {
         "type": "Type",
         "id": 1
        },
        "appliesTo": {
         "type": "uint64",
         "id": 2
        },
        "resultsIn": {
         "type": "uint64",
         "id": 3
        },
        "changes": {
         "rule": "repeated",
         "type": "AssignmentChange",
         "id": 4
        },
        "hash": {
         "type": "string",
         "id": 5
        },
        "holdProgressMs": {
         "type": "uint32",
         "id": 220
        }
       },
       "nested": {
        "Type": {
         "values": {
          "TYPE_COMPLETE": 0,
          "TYPE_INCREMENTAL": 1,
          "TYPE_RESUMED": 2
         }
        }
       }
      },
      "UpdateVolumeStatusRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "updates": {
         "rule": "repeated",
         "type": "Update",
         "id": 2
        }
       },
       "nested": {
        "Update": {
         "fields": {
          "id": {
           "type": "string",
           "id": 1
          },
          "unpublished": {
           "type": "bool",
           "id": 2
          }
         }
        }
       }
      },
      "UpdateVolumeStatusResponse": {
       "fields": {}
      },
      "EngineStoppedRequest": {
       "fields": {
        "containerIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "EngineStoppedResponse": {
       "fields": {}
      },
      "Dispatcher": {
       "methods": {
        "Session": {
         "requestType": "SessionRequest",
         "responseType": "SessionMessage",
         "responseStream": true
        },
        "Heartbeat": {
         "requestType": "HeartbeatRequest",
         "responseType": "HeartbeatResponse"
        },
        "UpdateTaskStatus": {
         "requestType": "UpdateTaskStatusRequest",
         "responseType": "UpdateTaskStatusResponse"
        },
        "Assignments": {
         "requestType": "AssignmentsRequest",
         "responseType": "AssignmentsMessage",
         "responseStream": true
        },
        "UpdateVolumeStatus": {
         "requestType": "UpdateVolumeStatusRequest",
         "responseType": "UpdateVolumeStatusResponse"
        },
        "EngineStopped": {
         "requestType": "EngineStoppedRequest",
         "responseType": "EngineStoppedResponse"
        }
       }
      },
      "LogStream": {
       "values": {
        "LOG_STREAM_UNKNOWN": 0,
        "LOG_STREAM_STDOUT": 1,
        "LOG_STREAM_STDERR": 2
       }
      },
      "LogSelector": {
       "fields": {
        "serviceIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "nodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "taskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        }
       }
      },
      "LogPosition": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "sinceMs": {
         "type": "int64",
         "id": 2
        },
        "container": {
         "type": "string",
         "id": 500
        }
       }
      },
      "LogOptions": {
       "fields": {
        "streams": {
         "rule": "repeated",
         "type": "LogStream",
         "id": 1
        },
        "follow": {
         "type": "bool",
         "id": 2
        },
        "tail": {
         "type": "OptionalInt64",
         "id": 3
        },
        "sinceMs": {
         "type": "int64",
         "id": 4
        },
        "positions": {
         "rule": "repeated",
         "type": "LogPosition",
         "id": 5
        },
        "containers": {
         "rule": "repeated",
         "type": "string",
         "id": 500
        }
       }
      },
      "LogContext": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "taskId": {
         "type": "string",
         "id": 3
        },
        "container": {
         "type": "string",
         "id": 500
        }
       }
      },
      "LogMessage": {
       "fields": {
        "context": {
         "type": "LogContext",
         "id": 1
        },
        "timestamp": {
         "type": "string",
         "id": 2
        },
        "stream": {
         "type": "LogStream",
         "id": 3
        },
        "data": {
         "type": "bytes",
         "id": 4
        },
        "attrs": {
         "keyType": "string",
         "type": "string",
         "id": 5
        }
       }
      },
      "SubscribeLogsRequest": {
       "fields": {
        "selector": {
         "type": "LogSelector",
         "id": 1
        },
        "options": {
         "type": "LogOptions",
         "id": 2
        },
        "withRequests": {
         "type": "bool",
         "id": 1250
        }
       }
      },
      "SubscribeLogsMessage": {
       "fields": {
        "messages": {
         "rule": "repeated",
         "type": "LogMessage",
         "id": 1
        },
        "warning": {
         "type": "string",
         "id": 2
        }
       }
      },
      "ListenSubscriptionsRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "SubscriptionMessage": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "selector": {
         "type": "LogSelector",
         "id": 2
        },
        "options": {
         "type": "LogOptions",
         "id": 3
        },
        "close": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "PublishLogsMessage": {
       "fields": {
        "subscriptionId": {
         "type": "string",
         "id": 1
        },
        "messages": {
         "rule": "repeated",
         "type": "LogMessage",
         "id": 2
        },
        "close": {
         "type": "bool",
         "id": 3
        },
        "warning": {
         "type": "string",
         "id": 4
        }
       }
      },
      "PublishLogsResponse": {
       "fields": {}
      },
      "Logs": {
       "methods": {
        "SubscribeLogs": {
         "requestType": "SubscribeLogsRequest",
         "responseType": "SubscribeLogsMessage",
         "responseStream": true
        }
       }
      },
      "LogBroker": {
       "methods": {
        "ListenSubscriptions": {
         "requestType": "ListenSubscriptionsRequest",
         "responseType": "SubscriptionMessage",
         "responseStream": true
        },
        "PublishLogs": {
         "requestType": "PublishLogsMessage",
         "requestStream": true,
         "responseType": "PublishLogsResponse"
        }
       }
      },
      "DiskReport": {
       "fields": {
        "freeBytes": {
         "type": "uint64",
         "id": 1
        },
        "neededBytes": {
         "type": "uint64",
         "id": 2
        },
        "syncNs": {
         "type": "int64",
         "id": 3
        },
        "err": {
         "type": "string",
         "id": 4
        }
       }
      },
      "ReportRequest": {
       "fields": {
        "onlyState": {
         "type": "bool",
         "id": 1
        },
        "absentNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 680
        }
       }
      },
      "StateDigest": {
       "fields": {
        "sinceVersion": {
         "type": "uint64",
         "id": 1
        },
        "digest": {
         "type": "uint32",
         "id": 2
        }
       }
      },
      "ReportResponse": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "version": {
         "type": "string",
         "id": 2
        },
        "askedAtMs": {
         "type": "int64",
         "id": 3
        },
        "answeredAtMs": {
         "type": "int64",
         "id": 4
        },
        "term": {
         "type": "uint64",
         "id": 5
        },
        "lastTerm": {
         "type": "uint64",
         "id": 6
        },
        "lastIndex": {
         "type": "uint64",
         "id": 7
        },
        "commit": {
         "type": "uint64",
         "id": 8
        },
        "firstIndex": {
         "type": "uint64",
         "id": 1700
        },
        "leaderId": {
         "type": "string",
         "id": 9
        },
        "disk": {
         "type": "DiskReport",
         "id": 10
        },
        "changedAtMs": {
         "type": "int64",
         "id": 11
        },
        "accessPort": {
         "type": "AccessPortReport",
         "id": 450
        },
        "applied": {
         "type": "uint64",
         "id": 670
        },
        "digests": {
         "rule": "repeated",
         "type": "StateDigest",
         "id": 671
        },
        "unreachableNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 672
        },
        "hasLostEntries": {
         "type": "bool",
         "id": 673
        },
        "unconnectedNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 680
        },
        "heardNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 681
        },
        "nodeCount": {
         "type": "uint32",
         "id": 682
        },
        "isOutvoted": {
         "type": "bool",
         "id": 679
        },
        "faults": {
         "rule": "repeated",
         "type": "LoopFault",
         "id": 930
        },
        "stateBackup": {
         "type": "StateBackupReport",
         "id": 1450
        }
       }
      },
      "StateBackupReport": {
       "fields": {
        "path": {
         "type": "string",
         "id": 1
        },
        "madeAtMs": {
         "type": "int64",
         "id": 2
        },
        "dueAtMs": {
         "type": "int64",
         "id": 3
        },
        "error": {
         "type": "string",
         "id": 4
        }
       }
      },
      "LoopFault": {
       "fields": {
        "loop": {
         "type": "string",
         "id": 1
        },
        "kind": {
         "type": "string",
         "id": 2
        },
        "id": {
         "type": "string",
         "id": 3
        },
        "sinceMs": {
         "type": "int64",
         "id": 4
        },
        "times": {
         "type": "uint32",
         "id": 5
        },
        "error": {
         "type": "string",
         "id": 6
        }
       }
      },
      "AccessPortReport": {
       "fields": {
        "settingId": {
         "type": "string",
         "id": 1
        },
        "addr": {
         "type": "string",
         "id": 2
        },
        "failure": {
         "type": "string",
         "id": 3
        }
       }
      },
      "BeginAnewRequest": {
       "fields": {}
      },
      "BeginAnewResponse": {
       "fields": {}
      },
      "Managers": {
       "methods": {
        "Report": {
         "requestType": "ReportRequest",
         "responseType": "ReportResponse"
        },
        "BeginAnew": {
         "requestType": "BeginAnewRequest",
         "responseType": "BeginAnewResponse"
        }
       }
      },
      "OverlaySubnet": {
       "fields": {
        "subnet": {
         "type": "string",
         "id": 1
        },
        "gateway": {
         "type": "string",
         "id": 2
        },
        "vni": {
         "type": "uint32",
         "id": 3
        }
       }
      },
      "OverlayNetwork": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "vni": {
         "type": "uint32",
         "id": 3
        },
        "subnets": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "internal": {
         "type": "bool",
         "id": 5
        },
        "attachable": {
         "type": "bool",
         "id": 6
        },
        "ingress": {
         "type": "bool",
         "id": 7
        },
        "options": {
         "keyType": "string",
         "type": "string",
         "id": 8
        },
        "vxlanPort": {
         "type": "uint32",
         "id": 9
        },
        "encryption": {
         "type": "OverlayEncryption",
         "id": 1500
        },
        "ipv4Subnets": {
         "rule": "repeated",
         "type": "OverlaySubnet",
         "id": 120
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 200
        }
       }
      },
      "OverlayNode": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "address": {
         "type": "string",
         "id": 2
        },
        "underlay": {
         "type": "string",
         "id": 3
        },
        "down": {
         "type": "bool",
         "id": 40
        },
        "mtu": {
         "type": "uint32",
         "id": 120
        },
        "wireguardKey": {
         "type": "string",
         "id": 60
        },
        "ipv6": {
         "type": "string",
         "id": 80
        },
        "addressLost": {
         "type": "bool",
         "id": 300
        }
       },
       "reserved": [
        [
         150,
         150
        ]
       ]
      },
      "OverlayTask": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "serviceId": {
         "type": "string",
         "id": 3
        },
        "address": {
         "type": "string",
         "id": 4
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "serves": {
         "type": "bool",
         "id": 6
        },
        "nodePorts": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 7
        },
        "specVersion": {
         "type": "uint64",
         "id": 8
        },
        "onlyHere": {
         "type": "bool",
         "id": 100
        },
        "ipv6": {
         "type": "string",
         "id": 80
        },
        "stopped": {
         "type": "bool",
         "id": 200
        },
        "leaving": {
         "type": "bool",
         "id": 201
        },
        "containerId": {
         "type": "string",
         "id": 202
        },
        "onlyAnswers": {
         "type": "bool",
         "id": 700
        }
       }
      },
      "OverlayRelease": {
       "fields": {
        "perCent": {
         "type": "uint32",
         "id": 1
        },
        "lastGoodVersion": {
         "type": "uint64",
         "id": 2
        }
       }
      },
      "OverlayService": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "name": {
         "type": "string",
         "id": 2
        },
        "aliases": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "virtualIp": {
         "type": "string",
         "id": 4
        },
        "ports": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 5
        },
        "release": {
         "type": "OverlayRelease",
         "id": 6
        },
        "clientPolicy": {
         "type": "ClientPolicy",
         "id": 100
        },
        "virtualIpv6": {
         "type": "string",
         "id": 80
        },
        "counted": {
         "type": "bool",
         "id": 140
        },
        "holdsClients": {
         "type": "bool",
         "id": 141
        },
        "otherVirtualIps": {
         "rule": "repeated",
         "type": "string",
         "id": 940
        }
       }
      },
      "OverlayChange": {
       "oneofs": {
        "item": {
         "oneof": [
          "network",
          "node",
          "task",
          "service"
         ]
        }
       },
       "fields": {
        "removed": {
         "type": "bool",
         "id": 1
        },
        "version": {
         "type": "uint64",
         "id": 2
        },
        "network": {
         "type": "OverlayNetwork",
         "id": 3
        },
        "node": {
         "type": "OverlayNode",
         "id": 4
        },
        "task": {
         "type": "OverlayTask",
         "id": 5
        },
        "service": {
         "type": "OverlayService",
         "id": 6
        }
       }
      },
      "OverlayUpdate": {
       "fields": {
        "networkId": {
         "type": "string",
         "id": 1
        },
        "complete": {
         "type": "bool",
         "id": 2
        },
        "appliesTo": {
         "type": "uint64",
         "id": 3
        },
        "resultsIn": {
         "type": "uint64",
         "id": 4
        },
        "changes": {
         "rule": "repeated",
         "type": "OverlayChange",
         "id": 5
        },
        "hash": {
         "type": "string",
         "id": 6
        }
       }
      },
      "NetworkMapMessage": {
       "fields": {
        "number": {
         "type": "uint64",
         "id": 1
        },
        "complete": {
         "type": "bool",
         "id": 2
        },
        "updates": {
         "rule": "repeated",
         "type": "OverlayUpdate",
         "id": 3
        },
        "removed": {
         "rule": "repeated",
         "type": "string",
         "id": 4
        },
        "more": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "FollowNetworksRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "acknowledged": {
         "type": "uint64",
         "id": 2
        }
       }
      },
      "SettleRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        },
        "taskId": {
         "type": "string",
         "id": 2
        },
        "version": {
         "type": "uint64",
         "id": 3
        }
       }
      },
      "SettleResponse": {
       "fields": {
        "behind": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        }
       }
      },
      "AttachRequest": {
       "fields": {
        "network": {
         "type": "string",
         "id": 1
        },
        "names": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "address": {
         "type": "string",
         "id": 3
        },
        "mayShare": {
         "type": "bool",
         "id": 200
        }
       }
      },
      "AttachResponse": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "networkId": {
         "type": "string",
         "id": 2
        },
        "networkName": {
         "type": "string",
         "id": 3
        },
        "address": {
         "type": "string",
         "id": 4
        },
        "ipv6": {
         "type": "string",
         "id": 80
        },
        "shared": {
         "type": "bool",
         "id": 200
        }
       }
      },
      "DetachRequest": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "DetachResponse": {
       "fields": {}
      },
      "NetworkMaps": {
       "methods": {
        "Follow": {
         "requestType": "FollowNetworksRequest",
         "requestStream": true,
         "responseType": "NetworkMapMessage",
         "responseStream": true
        },
        "Settle": {
         "requestType": "SettleRequest",
         "responseType": "SettleResponse"
        },
        "Attach": {
         "requestType": "AttachRequest",
         "responseType": "AttachResponse"
        },
        "Detach": {
         "requestType": "DetachRequest",
         "responseType": "DetachResponse"
        }
       }
      },
      "FindingLevel": {
       "values": {
        "FINDING_LEVEL_BROKEN": 0,
        "FINDING_LEVEL_WARNING": 1,
        "FINDING_LEVEL_MENDED": 2
       }
      },
      "NetworkFinding": {
       "fields": {
        "level": {
         "type": "FindingLevel",
         "id": 1
        },
        "cause": {
         "type": "string",
         "id": 2
        },
        "evidence": {
         "type": "string",
         "id": 3
        },
        "next": {
         "type": "string",
         "id": 4
        },
        "reason": {
         "type": "string",
         "id": 340
        },
        "subject": {
         "type": "string",
         "id": 341
        }
       }
      },
      "PeerProbe": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "network": {
         "type": "string",
         "id": 2
        },
        "address": {
         "type": "string",
         "id": 3
        },
        "sent": {
         "type": "uint32",
         "id": 4
        },
        "lost": {
         "type": "uint32",
         "id": 5
        },
        "latencyUs": {
         "type": "uint32",
         "id": 6
        },
        "mtu": {
         "type": "uint32",
         "id": 7
        },
        "mtuExpected": {
         "type": "uint32",
         "id": 8
        }
       }
      },
      "NetworkReport": {
       "fields": {
        "findings": {
         "rule": "repeated",
         "type": "NetworkFinding",
         "id": 1
        },
        "passed": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "peers": {
         "rule": "repeated",
         "type": "PeerProbe",
         "id": 3
        }
       }
      },
      "StreamError": {
       "fields": {
        "code": {
         "type": "string",
         "id": 1
        },
        "message": {
         "type": "string",
         "id": 2
        },
        "details": {
         "keyType": "string",
         "type": "string",
         "id": 3
        }
       }
      },
      "StreamFrame": {
       "fields": {
        "kind": {
         "type": "Kind",
         "id": 1
        },
        "call": {
         "type": "uint64",
         "id": 2
        },
        "data": {
         "type": "bytes",
         "id": 3
        },
        "method": {
         "type": "string",
         "id": 4
        },
        "error": {
         "type": "StreamError",
         "id": 5
        },
        "bytes": {
         "type": "uint32",
         "id": 6
        }
       },
       "nested": {
        "Kind": {
         "values": {
          "KIND_MESSAGE": 0,
          "KIND_PART": 1,
          "KIND_OPEN": 2,
          "KIND_END": 3,
          "KIND_CREDIT": 4
         }
        }
       }
      },
      "StreamMessage": {
       "fields": {
        "frames": {
         "rule": "repeated",
         "type": "StreamFrame",
         "id": 1
        },
        "wantsAnswer": {
         "type": "bool",
         "id": 2
        },
        "silenceMs": {
         "type": "uint32",
         "id": 3
        }
       }
      },
      "WatchLeadershipRequest": {
       "fields": {}
      },
      "Leadership": {
       "fields": {
        "term": {
         "type": "uint64",
         "id": 1
        }
       }
      },
      "NodeStream": {
       "methods": {
        "Open": {
         "requestType": "StreamMessage",
         "requestStream": true,
         "responseType": "StreamMessage",
         "responseStream": true
        }
       }
      },
      "Standby": {
       "methods": {
        "WatchLeadership": {
         "requestType": "WatchLeadershipRequest",
         "responseType": "Leadership",
         "responseStream": true
        }
       }
      },
      "RaftEntryType": {
       "values": {
        "RAFT_ENTRY_TYPE_NORMAL": 0,
        "RAFT_ENTRY_TYPE_CONF_CHANGE": 1
       }
      },
      "RaftEntry": {
       "fields": {
        "term": {
         "type": "uint64",
         "id": 1
        },
        "index": {
         "type": "uint64",
         "id": 2
        },
        "type": {
         "type": "RaftEntryType",
         "id": 3
        },
        "data": {
         "type": "bytes",
         "id": 4
        }
       }
      },
      "RaftConfState": {
       "fields": {
        "voters": {
         "rule": "repeated",
         "type": "uint64",
         "id": 1
        },
        "votersOutgoing": {
         "rule": "repeated",
         "type": "uint64",
         "id": 2
        },
        "learners": {
         "rule": "repeated",
         "type": "uint64",
         "id": 3
        },
        "learnersNext": {
         "rule": "repeated",
         "type": "uint64",
         "id": 4
        },
        "autoLeave": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "RaftSnapshotMeta": {
       "fields": {
        "index": {
         "type": "uint64",
         "id": 1
        },
        "term": {
         "type": "uint64",
         "id": 2
        },
        "confState": {
         "type": "RaftConfState",
         "id": 3
        }
       }
      },
      "RaftMessageType": {
       "values": {
        "RAFT_MESSAGE_TYPE_UNSPECIFIED": 0,
        "RAFT_MESSAGE_TYPE_PROP": 1,
        "RAFT_MESSAGE_TYPE_APP": 2,
        "RAFT_MESSAGE_TYPE_APP_RESP": 3,
        "RAFT_MESSAGE_TYPE_VOTE": 4,
        "RAFT_MESSAGE_TYPE_VOTE_RESP": 5,
        "RAFT_MESSAGE_TYPE_PRE_VOTE": 6,
        "RAFT_MESSAGE_TYPE_PRE_VOTE_RESP": 7,
        "RAFT_MESSAGE_TYPE_SNAP": 8,
        "RAFT_MESSAGE_TYPE_HEARTBEAT": 9,
        "RAFT_MESSAGE_TYPE_HEARTBEAT_RESP": 10,
        "RAFT_MESSAGE_TYPE_TRANSFER_LEADER": 11,
        "RAFT_MESSAGE_TYPE_TIMEOUT_NOW": 12,
        "RAFT_MESSAGE_TYPE_READ_INDEX": 13,
        "RAFT_MESSAGE_TYPE_READ_INDEX_RESP": 14
       }
      },
      "RaftMessage": {
       "fields": {
        "type": {
         "type": "RaftMessageType",
         "id": 1
        },
        "from": {
         "type": "uint64",
         "id": 2
        },
        "to": {
         "type": "uint64",
         "id": 3
        },
        "term": {
         "type": "uint64",
         "id": 4
        },
        "logTerm": {
         "type": "uint64",
         "id": 5
        },
        "index": {
         "type": "uint64",
         "id": 6
        },
        "entries": {
         "rule": "repeated",
         "type": "RaftEntry",
         "id": 7
        },
        "commit": {
         "type": "uint64",
         "id": 8
        },
        "vote": {
         "type": "uint64",
         "id": 9
        },
        "reject": {
         "type": "bool",
         "id": 10
        },
        "rejectHint": {
         "type": "uint64",
         "id": 11
        },
        "context": {
         "type": "uint64",
         "id": 12
        },
        "forced": {
         "type": "bool",
         "id": 13
        },
        "snapshot": {
         "type": "RaftSnapshotMeta",
         "id": 14
        }
       }
      },
      "RaftMemberRecord": {
       "fields": {
        "id": {
         "type": "uint64",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "addr": {
         "type": "string",
         "id": 3
        },
        "controlAddr": {
         "type": "string",
         "id": 4
        }
       }
      },
      "RaftSnapshotDescription": {
       "fields": {
        "meta": {
         "type": "RaftSnapshotMeta",
         "id": 1
        },
        "members": {
         "rule": "repeated",
         "type": "RaftMemberRecord",
         "id": 2
        },
        "removed": {
         "rule": "repeated",
         "type": "uint64",
         "id": 3
        },
        "size": {
         "type": "uint64",
         "id": 4
        },
        "sha256": {
         "type": "bytes",
         "id": 5
        }
       }
      },
      "RaftHello": {
       "fields": {
        "version": {
         "type": "uint32",
         "id": 1
        },
        "clusterId": {
         "type": "string",
         "id": 2
        },
        "from": {
         "type": "uint64",
         "id": 3
        },
        "to": {
         "type": "uint64",
         "id": 4
        },
        "boot": {
         "type": "uint64",
         "id": 5
        },
        "addr": {
         "type": "string",
         "id": 6
        },
        "controlAddr": {
         "type": "string",
         "id": 7
        },
        "lastIndex": {
         "type": "uint64",
         "id": 8
        },
        "seenTerm": {
         "type": "uint64",
         "id": 9
        },
        "seenIndex": {
         "type": "uint64",
         "id": 10
        },
        "seenBoot": {
         "type": "uint64",
         "id": 11
        }
       }
      },
      "RaftFrame": {
       "fields": {
        "messages": {
         "rule": "repeated",
         "type": "RaftMessage",
         "id": 1
        }
       }
      },
      "RaftExchangeRequest": {
       "oneofs": {
        "kind": {
         "oneof": [
          "hello",
          "frame"
         ]
        }
       },
       "fields": {
        "hello": {
         "type": "RaftHello",
         "id": 1
        },
        "frame": {
         "type": "RaftFrame",
         "id": 2
        }
       }
      },
      "RaftExchangeResponse": {
       "fields": {}
      },
      "RaftSnapshotOffer": {
       "fields": {
        "hello": {
         "type": "RaftHello",
         "id": 1
        },
        "message": {
         "type": "RaftMessage",
         "id": 2
        },
        "description": {
         "type": "RaftSnapshotDescription",
         "id": 3
        }
       }
      },
      "RaftSnapshotChunk": {
       "fields": {
        "offset": {
         "type": "uint64",
         "id": 1
        },
        "data": {
         "type": "bytes",
         "id": 2
        },
        "crc32": {
         "type": "uint32",
         "id": 3
        }
       }
      },
      "RaftInstallSnapshotRequest": {
       "oneofs": {
        "kind": {
         "oneof": [
          "offer",
          "chunk"
         ]
        }
       },
       "fields": {
        "offer": {
         "type": "RaftSnapshotOffer",
         "id": 1
        },
        "chunk": {
         "type": "RaftSnapshotChunk",
         "id": 2
        }
       }
      },
      "RaftInstallSnapshotResponse": {
       "oneofs": {
        "kind": {
         "oneof": [
          "resume",
          "complete"
         ]
        }
       },
       "fields": {
        "resume": {
         "type": "uint64",
         "id": 1
        },
        "complete": {
         "type": "bool",
         "id": 2
        }
       }
      },
      "RaftTransport": {
       "methods": {
        "Exchange": {
         "requestType": "RaftExchangeRequest",
         "requestStream": true,
         "responseType": "RaftExchangeResponse"
        },
        "InstallSnapshot": {
         "requestType": "RaftInstallSnapshotRequest",
         "requestStream": true,
         "responseType": "RaftInstallSnapshotResponse",
         "responseStream": true
        }
       }
      },
      "OffersRequest": {
       "fields": {
        "scheduler": {
         "type": "string",
         "id": 1
        }
       }
      },
      "PendingTask": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "serviceName": {
         "type": "string",
         "id": 3
        },
        "serviceLabels": {
         "keyType": "string",
         "type": "string",
         "id": 4
        },
        "slot": {
         "type": "uint64",
         "id": 5
        },
        "nodeId": {
         "type": "string",
         "id": 6
        },
        "reservations": {
         "type": "Resources",
         "id": 7
        },
        "placement": {
         "type": "Placement",
         "id": 8
        },
        "ports": {
         "rule": "repeated",
         "type": "PortConfig",
         "id": 9
        },
        "runtime": {
         "type": "string",
         "id": 10
        }
       }
      },
      "ServiceShare": {
       "fields": {
        "serviceId": {
         "type": "string",
         "id": 1
        },
        "tasks": {
         "type": "uint64",
         "id": 2
        }
       }
      },
      "NodeOffer": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "hostname": {
         "type": "string",
         "id": 2
        },
        "role": {
         "type": "NodeRole",
         "id": 3
        },
        "addr": {
         "type": "string",
         "id": 4
        },
        "available": {
         "type": "bool",
         "id": 5
        },
        "labels": {
         "keyType": "string",
         "type": "string",
         "id": 6
        },
        "engineLabels": {
         "keyType": "string",
         "type": "string",
         "id": 7
        },
        "platform": {
         "type": "Platform",
         "id": 8
        },
        "runtimes": {
         "rule": "repeated",
         "type": "string",
         "id": 9
        },
        "total": {
         "type": "Resources",
         "id": 10
        },
        "free": {
         "type": "Resources",
         "id": 11
        },
        "services": {
         "rule": "repeated",
         "type": "ServiceShare",
         "id": 12
        }
       }
      },
      "OffersMessage": {
       "fields": {
        "type": {
         "type": "Type",
         "id": 1
        },
        "tasks": {
         "rule": "repeated",
         "type": "PendingTask",
         "id": 2
        },
        "goneTaskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 3
        },
        "nodes": {
         "rule": "repeated",
         "type": "NodeOffer",
         "id": 4
        },
        "goneNodeIds": {
         "rule": "repeated",
         "type": "string",
         "id": 5
        },
        "more": {
         "type": "bool",
         "id": 6
        }
       },
       "nested": {
        "Type": {
         "values": {
          "TYPE_COMPLETE": 0,
          "TYPE_INCREMENTAL": 1
         }
        }
       }
      },
      "TaskPlacement": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        }
       }
      },
      "PlaceRequest": {
       "fields": {
        "scheduler": {
         "type": "string",
         "id": 1
        },
        "placements": {
         "rule": "repeated",
         "type": "TaskPlacement",
         "id": 2
        }
       }
      },
      "PlacementResult": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "outcome": {
         "type": "Outcome",
         "id": 2
        },
        "lacks": {
         "rule": "repeated",
         "type": "Lack",
         "id": 3
        }
       },
       "nested": {
        "Outcome": {
         "values": {
          "OUTCOME_PLACED": 0,
          "OUTCOME_UNFIT": 1,
          "OUTCOME_NOT_PENDING": 2,
          "OUTCOME_NOT_YOURS": 3,
          "OUTCOME_WRONG_NODE": 4
         }
        }
       }
      },
      "PlaceResponse": {
       "fields": {
        "results": {
         "rule": "repeated",
         "type": "PlacementResult",
         "id": 1
        }
       }
      },
      "Scheduling": {
       "methods": {
        "Offers": {
         "requestType": "OffersRequest",
         "responseType": "OffersMessage",
         "responseStream": true
        },
        "Place": {
         "requestType": "PlaceRequest",
         "responseType": "PlaceResponse"
        }
       }
      },
      "TerminalWindow": {
       "fields": {
        "rows": {
         "type": "uint32",
         "id": 1
        },
        "columns": {
         "type": "uint32",
         "id": 2
        }
       }
      },
      "ExecAsk": {
       "fields": {
        "command": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "env": {
         "rule": "repeated",
         "type": "string",
         "id": 2
        },
        "user": {
         "type": "string",
         "id": 3
        },
        "dir": {
         "type": "string",
         "id": 4
        },
        "stdin": {
         "type": "bool",
         "id": 5
        },
        "terminal": {
         "type": "TerminalWindow",
         "id": 6
        },
        "confinement": {
         "type": "Confinement",
         "id": 680
        }
       }
      },
      "TopAsk": {
       "fields": {}
      },
      "SignalAsk": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        }
       }
      },
      "StatsAsk": {
       "fields": {
        "periodMs": {
         "type": "uint32",
         "id": 1
        },
        "sidecars": {
         "type": "bool",
         "id": 500
        }
       }
      },
      "DialAsk": {
       "fields": {
        "port": {
         "type": "uint32",
         "id": 1
        }
       }
      },
      "NetworksAsk": {
       "fields": {
        "fix": {
         "type": "bool",
         "id": 1
        }
       }
      },
      "RunAsk": {
       "fields": {
        "service": {
         "type": "string",
         "id": 1
        },
        "exec": {
         "type": "ExecAsk",
         "id": 2
        },
        "replacesEntrypoint": {
         "type": "bool",
         "id": 3
        },
        "volumesOfSlot": {
         "type": "uint64",
         "id": 240
        }
       }
      },
      "RunSpecAsk": {
       "fields": {
        "spec": {
         "type": "ServiceSpec",
         "id": 1
        },
        "serviceId": {
         "type": "string",
         "id": 2
        },
        "exec": {
         "type": "ExecAsk",
         "id": 3
        },
        "publishesPorts": {
         "type": "bool",
         "id": 4
        },
        "usesAliases": {
         "type": "bool",
         "id": 5
        },
        "detaches": {
         "type": "bool",
         "id": 6
        },
        "removesFailed": {
         "type": "bool",
         "id": 7
        }
       }
      },
      "ArchiveAsk": {
       "fields": {
        "action": {
         "type": "string",
         "id": 1
        },
        "path": {
         "type": "string",
         "id": 2
        },
        "copiesOwner": {
         "type": "bool",
         "id": 3
        },
        "isPlain": {
         "type": "bool",
         "id": 4
        }
       }
      },
      "AccessRequest": {
       "oneofs": {
        "kind": {
         "oneof": [
          "exec",
          "top",
          "stats",
          "dial",
          "networks",
          "archive",
          "work",
          "run",
          "runSpec",
          "nodeWork",
          "attach",
          "direct",
          "signal"
         ]
        }
       },
       "fields": {
        "taskIds": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "exec": {
         "type": "ExecAsk",
         "id": 2
        },
        "top": {
         "type": "TopAsk",
         "id": 3
        },
        "stats": {
         "type": "StatsAsk",
         "id": 4
        },
        "dial": {
         "type": "DialAsk",
         "id": 5
        },
        "networks": {
         "type": "NetworksAsk",
         "id": 40
        },
        "archive": {
         "type": "ArchiveAsk",
         "id": 701
        },
        "work": {
         "type": "SwarmWork",
         "id": 230
        },
        "run": {
         "type": "RunAsk",
         "id": 231
        },
        "runSpec": {
         "type": "RunSpecAsk",
         "id": 700
        },
        "nodeWork": {
         "type": "NodeWork",
         "id": 232
        },
        "attach": {
         "type": "ExecAsk",
         "id": 233
        },
        "direct": {
         "type": "DirectWork",
         "id": 600
        },
        "signal": {
         "type": "SignalAsk",
         "id": 1010
        },
        "nodeId": {
         "type": "string",
         "id": 41
        },
        "client": {
         "type": "string",
         "id": 6
        },
        "container": {
         "type": "string",
         "id": 500
        },
        "reportsActivity": {
         "type": "bool",
         "id": 1400
        }
       }
      },
      "AccessInput": {
       "oneofs": {
        "kind": {
         "oneof": [
          "ask",
          "data",
          "end",
          "resize",
          "signal"
         ]
        }
       },
       "fields": {
        "ask": {
         "type": "AccessRequest",
         "id": 1
        },
        "data": {
         "type": "bytes",
         "id": 2
        },
        "end": {
         "type": "bool",
         "id": 3
        },
        "resize": {
         "type": "TerminalWindow",
         "id": 4
        },
        "signal": {
         "type": "string",
         "id": 5
        }
       }
      },
      "TaskProcesses": {
       "fields": {
        "titles": {
         "rule": "repeated",
         "type": "string",
         "id": 1
        },
        "rows": {
         "rule": "repeated",
         "type": "Row",
         "id": 2
        }
       },
       "nested": {
        "Row": {
         "fields": {
          "cells": {
           "rule": "repeated",
           "type": "string",
           "id": 1
          }
         }
        }
       }
      },
      "TaskSample": {
       "fields": {
        "taskId": {
         "type": "string",
         "id": 1
        },
        "atMs": {
         "type": "int64",
         "id": 2
        },
        "cpuNs": {
         "type": "int64",
         "id": 3
        },
        "memoryBytes": {
         "type": "int64",
         "id": 4
        },
        "memoryLimitBytes": {
         "type": "int64",
         "id": 5
        },
        "pids": {
         "type": "int64",
         "id": 6
        },
        "networkReceivedBytes": {
         "type": "int64",
         "id": 7
        },
        "networkSentBytes": {
         "type": "int64",
         "id": 8
        },
        "blockReadBytes": {
         "type": "int64",
         "id": 9
        },
        "blockWrittenBytes": {
         "type": "int64",
         "id": 10
        },
        "error": {
         "type": "string",
         "id": 11
        },
        "container": {
         "type": "string",
         "id": 500
        }
       }
      },
      "TaskSamples": {
       "fields": {
        "samples": {
         "rule": "repeated",
         "type": "TaskSample",
         "id": 1
        }
       }
      },
      "AccessOutput": {
       "oneofs": {
        "kind": {
         "oneof": [
          "started",
          "stdout",
          "stderr",
          "end",
          "exit",
          "processes",
          "samples",
          "networks",
          "inventory",
          "progress",
          "knownLayers",
          "listeningPort",
          "notConnected",
          "sentBytes",
          "active"
         ]
        }
       },
       "fields": {
        "started": {
         "type": "bool",
         "id": 1
        },
        "stdout": {
         "type": "bytes",
         "id": 2
        },
        "stderr": {
         "type": "bytes",
         "id": 3
        },
        "end": {
         "type": "bool",
         "id": 4
        },
        "exit": {
         "type": "int32",
         "id": 5
        },
        "processes": {
         "type": "TaskProcesses",
         "id": 6
        },
        "samples": {
         "type": "TaskSamples",
         "id": 7
        },
        "networks": {
         "type": "NetworkReport",
         "id": 40
        },
        "inventory": {
         "type": "Inventory",
         "id": 230
        },
        "progress": {
         "type": "WorkProgress",
         "id": 231
        },
        "knownLayers": {
         "type": "uint32",
         "id": 232
        },
        "listeningPort": {
         "type": "uint32",
         "id": 600
        },
        "notConnected": {
         "type": "string",
         "id": 601
        },
        "sentBytes": {
         "type": "int64",
         "id": 602
        },
        "active": {
         "type": "bool",
         "id": 1400
        }
       }
      },
      "ListenAccessRequest": {
       "fields": {
        "sessionId": {
         "type": "string",
         "id": 1
        }
       }
      },
      "AccessNotice": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "ask": {
         "type": "AccessRequest",
         "id": 2
        }
       }
      },
      "ServeAccessRequest": {
       "fields": {
        "id": {
         "type": "string",
         "id": 1
        },
        "output": {
         "type": "AccessOutput",
         "id": 2
        },
        "errorCode": {
         "type": "string",
         "id": 3
        },
        "errorMessage": {
         "type": "string",
         "id": 4
        },
        "done": {
         "type": "bool",
         "id": 5
        }
       }
      },
      "Reach": {
       "methods": {
        "Open": {
         "requestType": "AccessInput",
         "requestStream": true,
         "responseType": "AccessOutput",
         "responseStream": true
        }
       }
      },
      "ReachBroker": {
       "methods": {
        "ListenReach": {
         "requestType": "ListenAccessRequest",
         "responseType": "AccessNotice",
         "responseStream": true
        },
        "ServeReach": {
         "requestType": "ServeAccessRequest",
         "requestStream": true,
         "responseType": "AccessInput",
         "responseStream": true
        },
        "ObtainImage": {
         "requestType": "ObtainImageRequest",
         "responseType": "ObtainImageResponse",
         "responseStream": true
        },
        "NeededVolumes": {
         "requestType": "NeededVolumesRequest",
         "responseType": "NeededVolumesResponse"
        },
        "UnneededImages": {
         "requestType": "UnneededImagesRequest",
         "responseType": "UnneededImagesResponse"
        },
        "ReleaseBackups": {
         "requestType": "ReleaseBackupsRequest",
         "responseType": "ReleaseBackupsResponse"
        }
       }
      }
     }
    }
   }
  },
  "csi": {
   "nested": {
    "v1": {
     "nested": {
      "GetPluginInfoRequest": {
       "fields": {}
      },
      "GetPluginInfoResponse": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "vendorVersion": {
         "type": "string",
         "id": 2
        }
       }
      },
      "GetPluginCapabilitiesRequest": {
       "fields": {}
      },
      "PluginCapability": {
       "oneofs": {
        "type": {
         "oneof": [
          "service"
         ]
        }
       },
       "fields": {
        "service": {
         "type": "Service",
         "id": 1
        }
       },
       "nested": {
        "Service": {
         "fields": {
          "type": {
           "type": "Type",
           "id": 1
          }
         },
         "nested": {
          "Type": {
           "values": {
            "TYPE_UNKNOWN": 0,
            "TYPE_CONTROLLER_SERVICE": 1,
            "TYPE_VOLUME_ACCESSIBILITY_CONSTRAINTS": 2
           }
          }
         }
        }
       }
      },
      "GetPluginCapabilitiesResponse": {
       "fields": {
        "capabilities": {
         "rule": "repeated",
         "type": "PluginCapability",
         "id": 1
        }
       }
      },
      "ProbeRequest": {
       "fields": {}
      },
      "Readiness": {
       "fields": {
        "value": {
         "type": "bool",
         "id": 1
        }
       }
      },
      "ProbeResponse": {
       "fields": {
        "ready": {
         "type": "Readiness",
         "id": 1
        }
       }
      },
      "Identity": {
       "methods": {
        "GetPluginInfo": {
         "requestType": "GetPluginInfoRequest",
         "responseType": "GetPluginInfoResponse"
        },
        "GetPluginCapabilities": {
         "requestType": "GetPluginCapabilitiesRequest",
         "responseType": "GetPluginCapabilitiesResponse"
        },
        "Probe": {
         "requestType": "ProbeRequest",
         "responseType": "ProbeResponse"
        }
       }
      },
      "CapacityRange": {
       "fields": {
        "requiredBytes": {
         "type": "int64",
         "id": 1
        },
        "limitBytes": {
         "type": "int64",
         "id": 2
        }
       }
      },
      "Topology": {
       "fields": {
        "segments": {
         "keyType": "string",
         "type": "string",
         "id": 1
        }
       }
      },
      "TopologyRequirement": {
       "fields": {
        "requisite": {
         "rule": "repeated",
         "type": "Topology",
         "id": 1
        },
        "preferred": {
         "rule": "repeated",
         "type": "Topology",
         "id": 2
        }
       }
      },
      "VolumeCapability": {
       "oneofs": {
        "accessType": {
         "oneof": [
          "block",
          "mount"
         ]
        }
       },
       "fields": {
        "block": {
         "type": "BlockVolume",
         "id": 1
        },
        "mount": {
         "type": "MountVolume",
         "id": 2
        },
        "accessMode": {
         "type": "AccessMode",
         "id": 3
        }
       },
       "nested": {
        "BlockVolume": {
         "fields": {}
        },
        "MountVolume": {
         "fields": {
          "fsType": {
           "type": "string",
           "id": 1
          },
          "mountFlags": {
           "rule": "repeated",
           "type": "string",
           "id": 2
          }
         }
        },
        "AccessMode": {
         "fields": {
          "mode": {
           "type": "Mode",
           "id": 1
          }
         },
         "nested": {
          "Mode": {
           "values": {
            "MODE_UNKNOWN": 0,
            "MODE_SINGLE_NODE_WRITER": 1,
            "MODE_SINGLE_NODE_READER_ONLY": 2,
            "MODE_MULTI_NODE_READER_ONLY": 3,
            "MODE_MULTI_NODE_SINGLE_WRITER": 4,
            "MODE_MULTI_NODE_MULTI_WRITER": 5,
            "MODE_SINGLE_NODE_SINGLE_WRITER": 6,
            "MODE_SINGLE_NODE_MULTI_WRITER": 7
           }
          }
         }
        }
       }
      },
      "Volume": {
       "fields": {
        "capacityBytes": {
         "type": "int64",
         "id": 1
        },
        "volumeId": {
         "type": "string",
         "id": 2
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 3
        },
        "accessibleTopology": {
         "rule": "repeated",
         "type": "Topology",
         "id": 5
        }
       }
      },
      "CreateVolumeRequest": {
       "fields": {
        "name": {
         "type": "string",
         "id": 1
        },
        "capacityRange": {
         "type": "CapacityRange",
         "id": 2
        },
        "volumeCapabilities": {
         "rule": "repeated",
         "type": "VolumeCapability",
         "id": 3
        },
        "parameters": {
         "keyType": "string",
         "type": "string",
         "id": 4
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 5
        },
        "accessibilityRequirements": {
         "type": "TopologyRequirement",
         "id": 7
        }
       }
      },
      "CreateVolumeResponse": {
       "fields": {
        "volume": {
         "type": "Volume",
         "id": 1
        }
       }
      },
      "DeleteVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 2
        }
       }
      },
      "DeleteVolumeResponse": {
       "fields": {}
      },
      "ControllerPublishVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "volumeCapability": {
         "type": "VolumeCapability",
         "id": 3
        },
        "readonly": {
         "type": "bool",
         "id": 4
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 5
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 6
        }
       }
      },
      "ControllerPublishVolumeResponse": {
       "fields": {
        "publishContext": {
         "keyType": "string",
         "type": "string",
         "id": 1
        }
       }
      },
      "ControllerUnpublishVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "nodeId": {
         "type": "string",
         "id": 2
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 3
        }
       }
      },
      "ControllerUnpublishVolumeResponse": {
       "fields": {}
      },
      "ValidateVolumeCapabilitiesRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "volumeCapabilities": {
         "rule": "repeated",
         "type": "VolumeCapability",
         "id": 3
        },
        "parameters": {
         "keyType": "string",
         "type": "string",
         "id": 4
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 5
        }
       }
      },
      "ValidateVolumeCapabilitiesResponse": {
       "fields": {
        "confirmed": {
         "type": "Confirmed",
         "id": 1
        },
        "message": {
         "type": "string",
         "id": 2
        }
       },
       "nested": {
        "Confirmed": {
         "fields": {
          "volumeContext": {
           "keyType": "string",
           "type": "string",
           "id": 1
          },
          "volumeCapabilities": {
           "rule": "repeated",
           "type": "VolumeCapability",
           "id": 2
          },
          "parameters": {
           "keyType": "string",
           "type": "string",
           "id": 3
          }
         }
        }
       }
      },
      "ControllerGetCapabilitiesRequest": {
       "fields": {}
      },
      "ControllerServiceCapability": {
       "oneofs": {
        "type": {
         "oneof": [
          "rpc"
         ]
        }
       },
       "fields": {
        "rpc": {
         "type": "Rpc",
         "id": 1
        }
       },
       "nested": {
        "Rpc": {
         "fields": {
          "type": {
           "type": "Type",
           "id": 1
          }
         },
         "nested": {
          "Type": {
           "values": {
            "TYPE_UNKNOWN": 0,
            "TYPE_CREATE_DELETE_VOLUME": 1,
            "TYPE_PUBLISH_UNPUBLISH_VOLUME": 2,
            "TYPE_PUBLISH_READONLY": 8,
            "TYPE_SINGLE_NODE_MULTI_WRITER": 13
           }
          }
         }
        }
       }
      },
      "ControllerGetCapabilitiesResponse": {
       "fields": {
        "capabilities": {
         "rule": "repeated",
         "type": "ControllerServiceCapability",
         "id": 1
        }
       }
      },
      "Controller": {
       "methods": {
        "CreateVolume": {
         "requestType": "CreateVolumeRequest",
         "responseType": "CreateVolumeResponse"
        },
        "DeleteVolume": {
         "requestType": "DeleteVolumeRequest",
         "responseType": "DeleteVolumeResponse"
        },
        "ControllerPublishVolume": {
         "requestType": "ControllerPublishVolumeRequest",
         "responseType": "ControllerPublishVolumeResponse"
        },
        "ControllerUnpublishVolume": {
         "requestType": "ControllerUnpublishVolumeRequest",
         "responseType": "ControllerUnpublishVolumeResponse"
        },
        "ValidateVolumeCapabilities": {
         "requestType": "ValidateVolumeCapabilitiesRequest",
         "responseType": "ValidateVolumeCapabilitiesResponse"
        },
        "ControllerGetCapabilities": {
         "requestType": "ControllerGetCapabilitiesRequest",
         "responseType": "ControllerGetCapabilitiesResponse"
        }
       }
      },
      "NodeStageVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "publishContext": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "stagingTargetPath": {
         "type": "string",
         "id": 3
        },
        "volumeCapability": {
         "type": "VolumeCapability",
         "id": 4
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 5
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 6
        }
       }
      },
      "NodeStageVolumeResponse": {
       "fields": {}
      },
      "NodeUnstageVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "stagingTargetPath": {
         "type": "string",
         "id": 2
        }
       }
      },
      "NodeUnstageVolumeResponse": {
       "fields": {}
      },
      "NodePublishVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "publishContext": {
         "keyType": "string",
         "type": "string",
         "id": 2
        },
        "stagingTargetPath": {
         "type": "string",
         "id": 3
        },
        "targetPath": {
         "type": "string",
         "id": 4
        },
        "volumeCapability": {
         "type": "VolumeCapability",
         "id": 5
        },
        "readonly": {
         "type": "bool",
         "id": 6
        },
        "secrets": {
         "keyType": "string",
         "type": "string",
         "id": 7
        },
        "volumeContext": {
         "keyType": "string",
         "type": "string",
         "id": 8
        }
       }
      },
      "NodePublishVolumeResponse": {
       "fields": {}
      },
      "NodeUnpublishVolumeRequest": {
       "fields": {
        "volumeId": {
         "type": "string",
         "id": 1
        },
        "targetPath": {
         "type": "string",
         "id": 2
        }
       }
      },
      "NodeUnpublishVolumeResponse": {
       "fields": {}
      },
      "NodeGetCapabilitiesRequest": {
       "fields": {}
      },
      "NodeServiceCapability": {
       "oneofs": {
        "type": {
         "oneof": [
          "rpc"
         ]
        }
       },
       "fields": {
        "rpc": {
         "type": "Rpc",
         "id": 1
        }
       },
       "nested": {
        "Rpc": {
         "fields": {
          "type": {
           "type": "Type",
           "id": 1
          }
         },
         "nested": {
          "Type": {
           "values": {
            "TYPE_UNKNOWN": 0,
            "TYPE_STAGE_UNSTAGE_VOLUME": 1,
            "TYPE_SINGLE_NODE_MULTI_WRITER": 5
           }
          }
         }
        }
       }
      },
      "NodeGetCapabilitiesResponse": {
       "fields": {
        "capabilities": {
         "rule": "repeated",
         "type": "NodeServiceCapability",
         "id": 1
        }
       }
      },
      "NodeGetInfoRequest": {
       "fields": {}
      },
      "NodeGetInfoResponse": {
       "fields": {
        "nodeId": {
         "type": "string",
         "id": 1
        },
        "maxVolumesPerNode": {
         "type": "int64",
         "id": 2
        },
        "accessibleTopology": {
         "type": "Topology",
         "id": 3
        }
       }
      },
      "Node": {
       "methods": {
        "NodeStageVolume": {
         "requestType": "NodeStageVolumeRequest",
         "responseType": "NodeStageVolumeResponse"
        },
        "NodeUnstageVolume": {
         "requestType": "NodeUnstageVolumeRequest",
         "responseType": "NodeUnstageVolumeResponse"
        },
        "NodePublishVolume": {
         "requestType": "NodePublishVolumeRequest",
         "responseType": "NodePublishVolumeResponse"
        },
        "NodeUnpublishVolume": {
         "requestType": "NodeUnpublishVolumeRequest",
         "responseType": "NodeUnpublishVolumeResponse"
        },
        "NodeGetCapabilities": {
         "requestType": "NodeGetCapabilitiesRequest",
         "responseType": "NodeGetCapabilitiesResponse"
        },
        "NodeGetInfo": {
         "requestType": "NodeGetInfoRequest",
         "responseType": "NodeGetInfoResponse"
        }
       }
      }
     }
    }
   }
  }
 }
}`) as INamespace;
