# Labels of services and of containers, in all forms.
services:
  list:
    image: example/app:1
    labels: [a=1, b, "c=x=y", 'd="quoted"']
    deploy: { labels: [a=1, b, "rule=Host(`a.example`) || Path(`/b`)"] }
  mapping:
    image: example/app:1
    labels: { a: 1, b, c: "true", d: "1.0" }
    deploy: { labels: { a: 2, b: "", com.example.price: 5$$ } }
networks: { default: { labels: { team: web }, driver: overlay, attachable: true } }
