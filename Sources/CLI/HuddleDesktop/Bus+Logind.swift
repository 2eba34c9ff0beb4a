extension Bus {
    static let logind: Service = Service(
        name: "org.freedesktop.login1",
        path: "/org/freedesktop/login1",
        interface: "org.freedesktop.login1.Manager"
    )

    /// Takes an inhibitor lock from logind, which lasts until its descriptor is closed.
    func inhibit(_ what: String, because reason: String, mode: String) -> BusValue? {
        call("Inhibit", of: Self.logind, [what, "Huddle", reason, mode].map(BusValue.string))
    }
}
