#include "CWebAssets.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct {
    const char *name;
    const unsigned char *text;
} assets[] = {
    {"index.html", (const unsigned char[]){
#embed "Page/index.html" suffix(, 0)
    }},
    {"style.css", (const unsigned char[]){
#embed "Page/style.css" suffix(, 0)
    }},
    {"icon.svg", (const unsigned char[]){
#embed "Page/icon.svg" suffix(, 0)
    }},
    {"app.js", (const unsigned char[]){
#embed "Page/app.js" suffix(, 0)
    }},
    {"api.js", (const unsigned char[]){
#embed "Page/api.js" suffix(, 0)
    }},
    {"dom.js", (const unsigned char[]){
#embed "Page/dom.js" suffix(, 0)
    }},
    {"clock.js", (const unsigned char[]){
#embed "Page/clock.js" suffix(, 0)
    }},
    {"film.js", (const unsigned char[]){
#embed "Page/film.js" suffix(, 0)
    }},
    {"sync.js", (const unsigned char[]){
#embed "Page/sync.js" suffix(, 0)
    }},
    {"media.js", (const unsigned char[]){
#embed "Page/media.js" suffix(, 0)
    }},
    {"convert.js", (const unsigned char[]){
#embed "Page/convert.js" suffix(, 0)
    }},
    {"gaps.js", (const unsigned char[]){
#embed "Page/gaps.js" suffix(, 0)
    }},
    {"subtitles.js", (const unsigned char[]){
#embed "Page/subtitles.js" suffix(, 0)
    }},
    {"events.js", (const unsigned char[]){
#embed "Page/events.js" suffix(, 0)
    }},
    {"uploads.js", (const unsigned char[]){
#embed "Page/uploads.js" suffix(, 0)
    }},
    {"room.js", (const unsigned char[]){
#embed "Page/room.js" suffix(, 0)
    }},
    {"mesh.js", (const unsigned char[]){
#embed "Page/mesh.js" suffix(, 0)
    }},
};

const char *huddle_web_asset(const char *name) {
    for (size_t index = 0; index < sizeof assets / sizeof *assets; index++) {
        if (strcmp(name, assets[index].name) == 0) return (const char *)assets[index].text;
    }
    return NULL;
}
