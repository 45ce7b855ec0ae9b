// The hosted program under test. The first argument says what it does.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static long show(const char *call, long result) {
    if (result < 0) printf("%s %s\n", call, strerror(errno));
    else printf("%s %ld\n", call, result);
    return result;
}

// Makes random calls in the working directory, and prints their results.
static void files(void) {
    const char *dirs[] = {"a", "b"}, *names[] = {"a/x", "a/y", "b/x", "z"};
    int fd = open("z", O_RDWR | O_CREAT, 0600);
    for (int i = 0; i < 3000; i++) {
        const char *dir = dirs[rand() % 2], *name = names[rand() % 4];
        char bytes[40];
        memset(bytes, rand() % 3, sizeof bytes);
        int length = rand() % sizeof bytes, offset = rand() % 100, flags[] = {0, O_TRUNC, O_APPEND};
        struct stat status;
        switch (rand() % 13) {
        case 0: show("mkdir", mkdir(dir, 0700)); break;
        case 1: show("rmdir", rmdir(dir)); break;
        case 2: show("unlink", unlink(name)); break;
        case 3: show("rename", rename(name, names[offset % 4])); break;
        case 4: show("rename directory", rename(dir, dirs[offset % 2])); break;
        case 5: show("stat", stat(name, &status) ?: status.st_size); break;
        case 6: show("write", write(fd, bytes, length)); break;
        case 7: show("pwrite", pwrite(fd, bytes, length, offset)); break;
        case 8: show("truncate", ftruncate(fd, offset)); break;
        case 9: show("seek", lseek(fd, offset - 50, length % 3)); break;
        case 10:
            close(fd);
            fd = open(name, O_RDWR | O_CREAT | flags[offset % 3], 0600);
            break;
        default:
            length = show("read", i % 2 ? read(fd, bytes, length) : pread(fd, bytes, length, offset));
            for (int j = 0; j < length; j++) printf("%d", bytes[j]);
            puts("");
        }
    }
}

// Prints what an earlier process has left, and then writes with and without a sync.
static void store(void) {
    int log = open("/log", O_RDWR | O_CREAT, 0600), index = open("/index", O_RDWR | O_CREAT, 0600);
    char bytes[16] = "";
    read(log, bytes, sizeof bytes - 1);
    ftruncate(index, 1 << 20);
    char *mapped = mmap(NULL, 1 << 20, PROT_READ | PROT_WRITE, MAP_SHARED, index, 0);
    printf("log=%s index=%s\n", bytes, mapped);
    sleep(1);
    strcpy(mapped, "entry");
    msync(mapped, 4096, MS_SYNC);
    show("write", write(log, "synced", 6));
    show("fsync", fsync(log));
    write(log, "+dirty", 6);
    pause();
}

static struct sockaddr_in server_address(void) {
    return (struct sockaddr_in){AF_INET, htons(9092), {inet_addr("198.18.0.1")}};
}

static void serve(void) {
    struct sockaddr_in address = server_address();
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (void *)&address, sizeof address);
    listen(listener, 1);
    int fd = accept(listener, NULL, NULL);
    static char bytes[1 << 16];
    long total = 0, length;
    while ((length = read(fd, bytes, sizeof bytes)) > 0) total += length;
    show("received", total);
}

static void send_all(void) {
    struct sockaddr_in address = server_address();
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (show("connect", connect(fd, (void *)&address, sizeof address)) < 0) return;
    sleep(1);
    static char bytes[10000];
    for (int i = 0; i < 200; i++) write(fd, bytes, sizeof bytes);
    close(fd);
    puts("sent");
}

static void probe(const char *program) {
    struct stat status;
    show("program", stat(program, &status));
    show("status", open("/proc/self/status", O_RDONLY));
    show("library time", stat("/usr/lib", &status) ?: status.st_mtime);
    show("library write", open("/usr/lib/new", O_WRONLY | O_CREAT, 0600));
    show("path", getenv("PATH") != NULL);
    show("user", getuid());
    show("fork", fork());
    execl("/bin/true", "true", (char *)NULL);
}

static void *echo_input(void *unused) {
    char line[16];
    long random;
    fgets(line, sizeof line, stdin);
    getentropy(&random, sizeof random);
    printf("%ld %s", random, line);
    return NULL;
}

int main(int argc, char **argv) {
    setlinebuf(stdout);
#define ON(name) if (strcmp(argv[1], name) == 0)
    ON("files") files();
    ON("store") store();
    ON("serve") serve();
    ON("send") send_all();
    ON("probe") probe(argv[0]);
    ON("input") {
        pthread_t thread;
        pthread_create(&thread, NULL, echo_input, NULL);
        pthread_join(thread, NULL);
    }
}
