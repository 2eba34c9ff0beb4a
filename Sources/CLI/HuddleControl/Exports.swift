// A user of a control socket needs the daemon's requests, responses and events.
@_exported public import HuddleDaemon
