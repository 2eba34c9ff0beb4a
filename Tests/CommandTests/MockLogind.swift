import Foundation

/// Plays logind on a private bus: it logs when a lock is taken and released, and announces sleep or shutdown on request.
enum MockLogind {
    static let source = """
        import dbus, dbus.service, os
        from dbus.mainloop.glib import DBusGMainLoop
        from gi.repository import GLib
        MANAGER = "org.freedesktop.login1.Manager"
        class Login(dbus.service.Object):
            @dbus.service.method(MANAGER, "ssss", "h")
            def Inhibit(self, what, who, why, mode):
                reader, writer = os.pipe()
                lock = dbus.types.UnixFd(writer)
                os.close(writer)
                print("took", what, flush=True)
                GLib.io_add_watch(reader, GLib.IO_HUP, lambda *_: print("released", what, flush=True))
                return lock
            @dbus.service.signal(MANAGER, "b")
            def PrepareForSleep(self, value): pass
            @dbus.service.method(MANAGER, "b", "")
            def Announce(self, value): self.PrepareForSleep(value)
            @dbus.service.signal(MANAGER, "b")
            def PrepareForShutdown(self, value): pass
            @dbus.service.method(MANAGER, "b", "")
            def AnnounceShutdown(self, value): self.PrepareForShutdown(value)
        bus = dbus.SessionBus(mainloop=DBusGMainLoop())
        login, name = Login(bus, "/org/freedesktop/login1"), dbus.service.BusName("org.freedesktop.login1", bus)
        print("ready", flush=True)
        GLib.MainLoop().run()
        """

    static let isPossible =
        FileManager.default.isExecutableFile(atPath: "/usr/bin/dbus-run-session")
        && ["dbus", "gi"].allSatisfy {
            FileManager.default.fileExists(atPath: "/usr/lib/python3/dist-packages/\($0)")
        }
}
