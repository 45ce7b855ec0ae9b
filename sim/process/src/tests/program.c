// The program under test. The first argument says what it does, and $PORT where it connects.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

static int port(void) { return atoi(getenv("PORT")); }

static int connect_to(int type, const char *ip, int port) {
    struct sockaddr_in address = {AF_INET, htons(port), {inet_addr(ip)}};
    int fd = socket(AF_INET, type, 0);
    connect(fd, (void *)&address, sizeof address);
    return fd;
}

static void *count(void *name) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    for (int i = 0; i < 5; i++) {
        pthread_mutex_lock(&lock);
        puts(name);
        usleep(1000);
        pthread_mutex_unlock(&lock);
        sched_yield();
    }
    return NULL;
}

static void threads(void) {
    pthread_t threads[4];
    for (int i = 0; i < 4; i++) pthread_create(&threads[i], NULL, count, &"abcd"[i]);
    for (int i = 0; i < 4; i++) pthread_join(threads[i], NULL);
}

static void random_values(void) {
    long values[2];
    getentropy(&values[0], 8);
    fread(&values[1], 8, 1, fopen("/dev/urandom", "r"));
    printf("%ld %ld %d %p\n", values[0], values[1], getpid(), malloc(1));
}

static void echo(void) {
    static char bytes[3000000];
    int fd = connect_to(SOCK_STREAM, "127.0.0.1", port());
    puts("sending");
    write(fd, bytes, sizeof bytes);
    printf("%zd\n", recv(fd, bytes, sizeof bytes, MSG_WAITALL));
    write(fd, "!", 1);
    while (read(fd, bytes, 1) == 1) printf("%c\n", bytes[0]);
}

static void like_java(void) {
    struct sockaddr_in6 address = {AF_INET6, htons(port())}, peer, health = {AF_INET6, htons(80)};
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &address.sin6_addr);
    int server = socket(AF_INET6, SOCK_STREAM, 0), epoll = epoll_create(1);
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_NONBLOCK, 0);
    struct epoll_event event = {EPOLLOUT | EPOLLET};
    exit(bind(server, (void *)&health, sizeof health) || listen(server, 1)
        || epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event)
        || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int))
        || connect(fd, (void *)&address, sizeof address)
        || epoll_wait(epoll, &event, 1, -1) != 1 || event.events != EPOLLOUT
        || getpeername(dup(fd), (void *)&peer, &(socklen_t){sizeof peer})
        || memcmp(&peer, &address, sizeof peer)
        || connect_to(SOCK_STREAM, "127.0.0.1", 80) < 0 || accept(server, NULL, NULL) < 0);
}

static void busy(void) {
    for (time_t end = time(NULL) + 5; time(NULL) < end;) {}
    struct pollfd answer = {connect_to(SOCK_STREAM, "127.0.0.1", port()), POLLIN};
    write(answer.fd, "?", 1);
    while (poll(&answer, 1, 0) == 0) {}
}

static void graceful(void) {
    signal(SIGTERM, _exit);
    puts("ready");
    pause();
}

// Responds to each byte with a line that depends on every kind of descriptor.
static void stateful(const char *marker) {
    int fd = connect_to(SOCK_STREAM, "127.0.0.1", port()), queue[2], pair[2];
    int epoll = epoll_create(1), counter = eventfd(1, 0), server = socket(AF_INET, SOCK_STREAM, 0);
    int file = open("/rehearsal/tmp/file", O_RDWR | O_CREAT, 0600);
    int has_marker = access(marker, F_OK) == 0;
    struct epoll_event event = {EPOLLIN | EPOLLOUT | EPOLLET};
    bind(server, (void *)&(struct sockaddr_in){AF_INET, htons(80)}, sizeof(struct sockaddr_in));
    listen(server, 1);
    pipe(queue);
    write(queue[1], "-", 1);
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    for (int wakes = 0; epoll_wait(epoll, &event, 1, -1) == 1; wakes++) {
        char byte, previous, history[16] = "";
        eventfd_t sum, random;
        if (recv(fd, &byte, 1, MSG_DONTWAIT) != 1) continue;
        write(pair[0], &byte, 1), read(pair[1], &byte, 1);
        write(queue[1], &byte, 1), read(queue[0], &previous, 1);
        write(file, &byte, 1), pread(file, history, 15, 0);
        eventfd_read(counter, &sum), eventfd_write(counter, sum + byte);
        close(connect_to(SOCK_STREAM, "127.0.0.1", 80)), close(accept(server, NULL, NULL));
        getentropy(&random, 8);
        printf("%d %c %s %lu %lu %d %d\n", wakes, previous, history, sum, random, getpid(),
            has_marker);
    }
}

int main(int argc, char **argv) {
    setlinebuf(stdout);
#define ON(name) if (strcmp(argv[1], name) == 0)
    ON("threads") threads();
    ON("random") random_values();
    ON("echo") echo();
    ON("like-java") like_java();
    ON("busy") busy();
    ON("graceful") graceful();
    ON("abort") abort();
    ON("database") connect_to(SOCK_STREAM, "127.0.0.1", 5432);
    ON("remote") connect_to(SOCK_STREAM, "192.0.2.1", 443);
    ON("udp") write(connect_to(SOCK_DGRAM, "127.0.0.1", 8125), "?", 1);
#ifndef STATIC
    ON("dns") connect_to(SOCK_STREAM, inet_ntoa(*(struct in_addr *)
        gethostbyname("Kafka.test")->h_addr), 9092);
#endif
    ON("unix") connect(socket(AF_UNIX, SOCK_STREAM, 0),
        (void *)&(struct sockaddr_un){AF_UNIX, "/run/docker.sock"}, sizeof(struct sockaddr_un));
    ON("datagram") return sendto(socket(AF_UNIX, SOCK_DGRAM, 0), "?", 1, 0,
        (void *)&(struct sockaddr_un){AF_UNIX, "socket"}, sizeof(struct sockaddr_un)) < 0;
    ON("time") sleep(100), printf("%ld %s\n", time(NULL), realpath("/proc/self/exe", NULL));
    ON("stateful") stateful(argv[2]);
    ON("descriptor") {
        int fd = open(argv[2], O_RDONLY), flags = FS_NODUMP_FL;
        printf("%d %d %d\n", linkat(fd, "", AT_FDCWD, "/rehearsal/link", AT_EMPTY_PATH),
            fchownat(fd, "", -1, -1, AT_EMPTY_PATH), ioctl(fd, FS_IOC_SETFLAGS, &flags));
    }
    ON("alarm") alarm(1);
    ON("flock") for (;;) flock(open(argv[0], O_RDONLY), LOCK_EX);
    ON("spin") for (;;) {}
}
