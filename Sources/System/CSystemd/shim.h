// What Swift cannot express of sd-bus: its table macros and its variadic functions.
#pragma once
#include <systemd/sd-bus.h>
#include <systemd/sd-daemon.h>

typedef struct {
    void *context;
    /// Handles a method call or a signal, or sets the property of that name.
    void (*receive)(void *context, const char *name, sd_bus_message *message);
    /// Appends the value of a property.
    int (*get)(void *context, const char *name, sd_bus_message *reply);
} huddle_handlers;

static inline int huddle_signal(sd_bus_message *message, void *data, sd_bus_error *error) {
    huddle_handlers *handlers = data;
    handlers->receive(handlers->context, sd_bus_message_get_member(message), message);
    return 0;
}

static inline int huddle_call(sd_bus_message *message, void *data, sd_bus_error *error) {
    huddle_signal(message, data, error);
    return sd_bus_reply_method_return(message, "");
}

static inline int huddle_get(sd_bus *bus, const char *path, const char *interface, const char *name,
                             sd_bus_message *reply, void *data, sd_bus_error *error) {
    huddle_handlers *handlers = data;
    return handlers->get(handlers->context, name, reply);
}

static inline int huddle_set(sd_bus *bus, const char *path, const char *interface, const char *name,
                             sd_bus_message *value, void *data, sd_bus_error *error) {
    huddle_handlers *handlers = data;
    handlers->receive(handlers->context, name, value);
    return 0;
}

/// Adds the two interfaces of MPRIS 2.2.
static inline int huddle_add_player(sd_bus *bus, const char *path, huddle_handlers *handlers) {
    static const sd_bus_vtable root[] = {
        SD_BUS_VTABLE_START(0),
        SD_BUS_METHOD("Raise", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Quit", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_PROPERTY("Identity", "s", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_PROPERTY("CanQuit", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_PROPERTY("CanRaise", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_PROPERTY("HasTrackList", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_PROPERTY("SupportedUriSchemes", "as", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_PROPERTY("SupportedMimeTypes", "as", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_CONST),
        SD_BUS_VTABLE_END,
    };
    static const sd_bus_vtable player[] = {
        SD_BUS_VTABLE_START(0),
        SD_BUS_METHOD("Play", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Pause", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("PlayPause", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Stop", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Next", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Previous", "", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("Seek", "x", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_METHOD("SetPosition", "ox", "", huddle_call, SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_SIGNAL("Seeked", "x", 0),
        SD_BUS_WRITABLE_PROPERTY("Rate", "d", huddle_get, huddle_set, 0,
                                 SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE | SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_WRITABLE_PROPERTY("Volume", "d", huddle_get, huddle_set, 0,
                                 SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE | SD_BUS_VTABLE_UNPRIVILEGED),
        SD_BUS_PROPERTY("Position", "x", huddle_get, 0, 0),
        SD_BUS_PROPERTY("PlaybackStatus", "s", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("Metadata", "a{sv}", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("MinimumRate", "d", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("MaximumRate", "d", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanPlay", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanPause", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanSeek", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanGoNext", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanGoPrevious", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_PROPERTY("CanControl", "b", huddle_get, 0, SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE),
        SD_BUS_VTABLE_END,
    };
    int result = sd_bus_add_object_vtable(bus, NULL, path, "org.mpris.MediaPlayer2", root, handlers);
    if (result < 0) return result;
    return sd_bus_add_object_vtable(bus, NULL, path, "org.mpris.MediaPlayer2.Player", player, handlers);
}

static inline int huddle_emit_change(sd_bus *bus, const char *path, const char *interface, const char *name) {
    return sd_bus_emit_properties_changed(bus, path, interface, name, NULL);
}

static inline int huddle_emit_seeked(sd_bus *bus, const char *path, const char *interface, int64_t position) {
    return sd_bus_emit_signal(bus, path, interface, "Seeked", "x", position);
}
