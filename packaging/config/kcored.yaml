# Configuration of kcored(8). No setting is required. Settings that are commented out show the defaults.
#
# Every setting can be given in three places. A flag overrides the environment variable, which overrides this file.
# To set a variable or a flag for this service: systemctl edit kcored
# After a change: systemctl restart kcored (no guest loses a packet). With a mistake in this file the daemon does not
# start, and `journalctl -u kcored` names the setting. Settings marked with "e.g." are examples, because their default
# is not a fixed value.

# Identity and files of this node.
node:

  # Name of this node, unique in the cluster. Default: the host name.
  # KCORE_NODE__NAME, --node-name
  #name: host-a                       # e.g.

  # Address or interface at which the other nodes reach this one. Default: the address that the kernel uses to reach
  # other nodes or, while none are known, that of the default route's device. `kctl describe node` shows the address and
  # the reason.
  # KCORE_NODE__ADVERTISE, --advertise
  #advertise: eth1                    # e.g.

  # Site of this node, such as an office. Replicas stay in their site, and the larger site gets the majority of the
  # votes. Give all nodes of a site the same name. Default: the subnet of the host.
  # KCORE_NODE__SITE, --site
  #site: main-office                  # e.g.

  # Directory for durable data: the node's identity, its copy of the catalog, its leases and its log. Mode 0700.
  # KCORE_NODE__DATADIR, --data-dir
  #dataDir: /var/lib/kcore

  # Unix socket for kctl. Only root and the group kcore may use it. Tell kctl about another path with KCORE_SOCKET or --socket.
  # KCORE_NODE__SOCKET, --socket
  #socket: /run/kcore/kcored.sock

  # Address and port for Prometheus, which cannot read the socket. Everyone who reaches it can read names and numbers,
  # but change nothing. Default: none.
  # KCORE_NODE__METRICS, --metrics
  #metrics: 127.0.0.1:9478            # e.g.

  # Lowest level of messages in the journal: trace, debug, info, warn or error.
  # KCORE_NODE__LOGLEVEL, --log-level
  #logLevel: info

  # How the DHCP servers of nat networks run. systemd: as units. process: as child processes that outlive the daemon.
  # Default: systemd if it is process 1.
  # KCORE_NODE__SUPERVISOR, --supervisor
  #supervisor: systemd                # e.g.

  # If a firewall of this host (ufw, firewalld, Docker's or your own nftables rules) drops packets that Kcore needs,
  # report: kctl status shows the commands that allow them. manage: the daemon adds the rules, and removes them when
  # they are no longer needed. Default: manage if the file manage-firewall exists beside this one, otherwise report.
  # A new installation creates that file, and an upgrade does not.
  # KCORE_NODE__FIREWALL, --firewall
  #firewall: report                   # e.g.

  # true: this node only votes, so that two servers can protect VMs. It takes no VMs, copies, NICs or tunnels. The
  # setting is ignored if the node has guests when the daemon starts.
  # KCORE_NODE__WITNESS, --witness
  #witness: false

# How this node finds the others.
cluster:

  # Secret that makes a node a member of the cluster: 64 hexadecimal digits, mode 0600. Nodes with the same key find
  # each other. If the file is missing, the node creates a key and founds its own cluster.
  # KCORE_CLUSTER__KEYFILE, --cluster-key-file
  #keyFile: /etc/kcore/cluster.key

  # Nodes to contact if mDNS does not reach them, HOST[:PORT][,...]: on other LANs, or on networks without multicast.
  # HOST can be the router of a member, or an IPv6 address, which needs brackets before a port. PORT is that of gossip or of WireGuard.
  # KCORE_CLUSTER__JOIN, --join
  #join: 192.0.2.11,192.0.2.12        # e.g.

  # mdns: search for nodes on the local network. off: contact only the nodes named under join.
  # KCORE_CLUSTER__DISCOVERY, --discovery
  #discovery: mdns

  # auto: found a cluster if no node answers. never: wait for an existing cluster. Use never for a node that must join
  # an existing cluster and may start while the others are unreachable.
  # KCORE_CLUSTER__FOUND, --found
  #found: auto

  # UDP and TCP port for membership and catalog. It must be the same on all nodes, and open between them.
  # KCORE_CLUSTER__GOSSIPPORT, --gossip-port
  #gossipPort: 7946

  # TCP port for address leases. It must be the same on all nodes, and open between them.
  # KCORE_CLUSTER__RAFTPORT, --raft-port
  #raftPort: 7947

# How this node detects that others have failed.
membership:

  # lan: a crash is known after some four seconds. lan-safe: no node is declared dead within eight seconds of silence,
  # for hosts that pause for seconds (slow disks, live snapshots). It must be the same on all nodes.
  # KCORE_MEMBERSHIP__PROFILE, --membership-profile
  #profile: lan

# Network devices of this host, and the networks that it takes part in.
dataplane:

  # Device through which guests leave this host. Default: the device of the default route. VLANs and bridge networks
  # also use this device unless they name another one. Their default is the device of the advertised address. If this
  # host has no such device, guests leave through the default route.
  # KCORE_DATAPLANE__GATEWAYINTERFACE, --gateway-interface
  #gatewayInterface: eth0             # e.g.

  # UDP port of the mesh and of encrypted networks. It may differ between nodes, for example if another WireGuard uses this port.
  # KCORE_DATAPLANE__WIREGUARDPORT, --wireguard-port
  #wireguardPort: 51820

  # true: this node does not use vxlan networks, for example because its kernel or its network does not allow it.
  # KCORE_DATAPLANE__DISABLEVXLAN, --disable-vxlan
  #disableVxlan: false

  # true: this node has its own nat network 'default'. false: the network is not created, and an existing one is removed
  # when no NIC uses it.
  # KCORE_DATAPLANE__DEFAULTNETWORK, --no-default-network
  #defaultNetwork: true

  # true: this host is a router between its network cards. false: if Kcore has turned forwarding on, it drops such packets.
  # KCORE_DATAPLANE__ROUTER
  #router: false

  # NICs with public addresses that lead to a network which you trust. Kcore treats them like NICs in a private LAN.
  # KCORE_DATAPLANE__TRUSTEDINTERFACES
  #trustedInterfaces: [eth0]          # e.g.

  # true: other programs cannot change or flush Kcore's nftables tables while the daemon runs. This needs Linux 6.9.
  # KCORE_DATAPLANE__LOCKTABLES
  #lockTables: true

  # If this file exists when the daemon starts, it has the same effect as disableVxlan: true.
  # KCORE_DATAPLANE__DISABLEMARKER
  #disableMarker: /etc/kcore/disable-vxlan

# The virtual machines of this node.
vms:

  # Directory for the disks and the cached images. The group kcore-vm must be able to enter it. Default: node.dataDir
  # with -vm added, which is /var/lib/kcore-vm.
  # KCORE_VMS__DATADIR, --vm-data-dir
  #dataDir: /srv/kcore-vm                                # e.g.

  # The rate at which this host reads a VM for each backup, move or new copy, unless the command has --limit. Default: no limit.
  # KCORE_VMS__COPYLIMIT
  #copyLimit: 100M                                       # e.g.

  # QEMU, and its UEFI firmware with the template of the variables. Default: what the packages qemu-system-x86 and ovmf (arm64:
  # qemu-system-arm and qemu-efi-aarch64) install. Set both files or none.
  # KCORE_VMS__QEMU
  # KCORE_VMS__UEFICODE
  # KCORE_VMS__UEFIVARIABLES
  #qemu: /opt/qemu/bin/qemu-system-x86_64                # e.g.
  #uefiCode: /opt/ovmf/OVMF_CODE_4M.fd                   # e.g.
  #uefiVariables: /opt/ovmf/OVMF_VARS_4M.fd              # e.g.

  # Cloud Hypervisor, version 51 or later, and its firmware. Only VMs that are created with
  # --hypervisor cloud-hypervisor use it. Default: cloud-hypervisor in PATH, and CLOUDHV.fd in
  # /usr/share/cloud-hypervisor or /usr/share/cloudhv-efi-x86-64.
  # KCORE_VMS__CLOUDHYPERVISOR
  # KCORE_VMS__CLOUDHYPERVISORFIRMWARE
  #cloudHypervisor: /opt/ch/cloud-hypervisor             # e.g.
  #cloudHypervisorFirmware: /opt/ch/CLOUDHV.fd           # e.g.

# Further directories for disks of virtual machines, by names of your choice: kctl attach disk db-01 --size 100G --storage fast
storage:

  # The group kcore-vm must be able to enter the directory. Default: none.
  # On a NAS, each host needs its own subdirectory.
  # KCORE_STORAGE__FAST
  #fast: /srv/ssd                                        # e.g.
