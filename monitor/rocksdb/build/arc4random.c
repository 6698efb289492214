// Debian 12's libstdc++.a calls arc4random, which glibc has only from 2.36 on. EL9 has 2.34.
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

__attribute__((visibility("hidden"))) uint32_t arc4random(void) {
    uint32_t number;
    if (getentropy(&number, sizeof number) != 0) {
        abort();
    }
    return number;
}
